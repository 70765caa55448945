// etcd 3.5 without a change. The package heddle-etcd contains it, because a cluster of 3.4 cannot skip it on its way to 3.6.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() {
	etcdmain.Main(os.Args)
}
