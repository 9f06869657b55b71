apiVersion: kubevirt.io/v1
kind: VirtualMachineInstanceMigration
metadata: {name: move-db}
spec: {vmiName: db}
