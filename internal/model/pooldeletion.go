package model

// AnnotationDeletedPool marks an IPPool as a placeholder. Its value is the name of the deleted pool.
const AnnotationDeletedPool = "causeway-net.github.io/deleted-pool"

// PoolDeletion is the form in which a deleted pool stays until its last block is released.
type PoolDeletion string

const (
	// PoolTerminating is a pool that a finalizer keeps under its own name.
	PoolTerminating PoolDeletion = "Terminating"
	// PoolPlaceholder is the controller's copy of a deleted pool. It has another name, so the pool can be created again.
	PoolPlaceholder PoolDeletion = "Placeholder"
)
