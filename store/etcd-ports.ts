/** TCP ports of the etcd that Heddle runs, which all servers must reach on each other. */
export const etcdPorts = { client: 8504, peer: 8505 } as const;
