/** Counts the work of a supervised member of etcd, by its own metrics. */
import { join } from "node:path";
import { systemClock } from "../../base/clock/index.ts";
import { clientUrl } from "../../daemon/server/replication/member/addresses.ts";
import { EtcdProcess } from "../../daemon/server/replication/member/etcd-process.ts";
import { memberLimits } from "../../daemon/server/replication/member/limits.ts";
import { MemberDirectory } from "../../daemon/server/replication/member/member-directory.ts";
import type { Host } from "./host.ts";

/** Returns the gRPC calls that the member on this host has begun. A stream counts once. */
export function etcdCallsAt(host: Host): number {
  const directory = new MemberDirectory(join(host.dataDir, "etcd"));
  const { address, httpSocketPath } = new EtcdProcess(directory, systemClock, memberLimits);
  if (!address) throw new Error(`count the calls to etcd: it does not run on ${host.name}`);
  const { caFile, certFile, keyFile } = directory.tls;
  const tls = ["--cacert", caFile, "--cert", certFile, "--key", keyFile];
  const way = httpSocketPath ? ["--unix-socket", httpSocketPath] : [];
  const url = `${clientUrl(address)}/metrics`;
  const metrics = host.run(["curl", "-fsS", "--noproxy", "*", "--http1.1", ...tls, ...way, url]);
  const counts = [...metrics.matchAll(/^grpc_server_started_total\S* (\S+)/gm)];
  if (counts.length === 0)
    throw new Error("count the calls to etcd: its metrics lack grpc_server_started_total");
  return counts.reduce((sum, [, calls]) => sum + Number(calls), 0);
}
