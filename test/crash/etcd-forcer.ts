/** Opens a member that is to force a new cluster, and kills itself at a step: DIRECTORY NAME ADDRESS STEP. */
import { parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { ClusterClient } from "../../daemon/server/replication/member/cluster-client.ts";
import { EtcdMember } from "../../daemon/server/replication/member/etcd-member.ts";
import { LocalMember } from "../../daemon/server/replication/member/local-member.ts";

const [directory = "", name = "", address = "", step] = process.argv.slice(2);
const die = (): never => process.kill(process.pid, "SIGKILL") as never;
const { markForced } = ClusterClient.prototype;

if (step === "decided") LocalMember.prototype.restart = die;
ClusterClient.prototype.markForced = async function (view) {
  if (step === "marked") await markForced.call(this, view);
  die();
};
await EtcdMember.open({ directory, name, address: parseIp(address), clock: systemClock });
