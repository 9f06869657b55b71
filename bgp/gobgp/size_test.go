//go:build !race

package gobgp

const fullTable = 100000

// manyRoutes is the number of routes of each family in TestManyRoutes_Slow. It fills several UPDATEs of withdrawals.
const manyRoutes = 5000
