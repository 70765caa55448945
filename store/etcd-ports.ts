/** TCP ports of the etcd that Heddle runs, which all servers must reach on each other. */
export const etcdPorts = { client: 8504, peer: 8505 } as const;

/** The nftables table that limits these ports to the servers. */
export const etcdTableName = "heddle_etcd";
