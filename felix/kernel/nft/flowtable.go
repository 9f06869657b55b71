package nft

import (
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Constants of nf_tables.h that package unix lacks.
const (
	attrFlowtableTable = 1 // NFTA_FLOWTABLE_TABLE
	attrFlowtableName  = 2
	attrFlowtableHook  = 3
	attrFlowtableFlags = 7
	flowtableCounter   = 2 // NFT_FLOWTABLE_COUNTER

	attrFlowtableHookNum      = 1 // NFTA_FLOWTABLE_HOOK_NUM
	attrFlowtableHookPriority = 2
	attrFlowtableHookDevices  = 3
	attrDeviceName            = 1 // NFTA_DEVICE_NAME

	attrFlowTableName = 1 // NFTA_FLOW_TABLE_NAME
)

// addFlowtable compiles the rest of "add flowtable". If the flowtable exists, the kernel adds the devices to it.
func (b *batch) addFlowtable() {
	name := b.next()
	var priority int64
	var flags uint32
	var devices []string
	b.block(func(keyword string) {
		switch keyword {
		case "hook":
			b.expect("ingress priority")
			var err error
			if priority, err = strconv.ParseInt(b.next(), 10, 32); err != nil {
				b.fail("a flowtable needs a numeric priority")
			}
		case "devices":
			b.expect("= {")
			for more := true; more; more = b.accept(",") {
				devices = append(devices, b.text())
			}
			b.expect("}")
		case "counter":
			flags |= flowtableCounter
		default:
			b.fail("%q is not supported in a flowtable", keyword)
		}
	})
	b.message(unix.NFT_MSG_NEWFLOWTABLE, unix.NLM_F_CREATE, func(e *nlmsg.Encoder) {
		e.Text(attrFlowtableName, name)
		e.Big32(attrFlowtableFlags, flags)
		nest(e, attrFlowtableHook, func() {
			e.Big32(attrFlowtableHookNum, unix.NF_NETDEV_INGRESS)
			e.Big32(attrFlowtableHookPriority, uint32(priority))
			if len(devices) == 0 {
				return
			}
			nest(e, attrFlowtableHookDevices, func() {
				for _, d := range devices {
					e.Text(attrDeviceName, d)
				}
			})
		})
	})
}

// flowAdd compiles the rest of "flow add".
func (r *rule) flowAdd(e *nlmsg.Encoder) { e.Text(attrFlowTableName, r.setReference()) }

// Flowtables returns the devices of each flowtable of a table, by the flowtable's name.
func (c *Conn) Flowtables(t Table) (map[string][]string, error) {
	all, err := c.Query(t.Family, unix.NFT_MSG_GETFLOWTABLE, unix.NLM_F_DUMP, map[uint16]string{attrFlowtableTable: t.Name})
	out := map[string][]string{}
	for _, o := range all {
		var devices []string
		for _, name := range nlmsg.Attributes(Parse(o.Attrs[attrFlowtableHook])[attrFlowtableHookDevices]) {
			devices = append(devices, strings.TrimRight(string(name), "\x00"))
		}
		out[o.Text(attrFlowtableName)] = devices
	}
	return out, err
}
