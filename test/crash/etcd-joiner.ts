/**
 * Joins an etcd cluster, and kills itself at a step of the join. Arguments: the directory, the name, the address, the
 * invitation as JSON, and the step.
 */
import { parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { EtcdMember } from "../../daemon/server/replication/member/etcd-member.ts";
import { type Invitation, MemberDirectory } from "../../daemon/server/replication/member/member-directory.ts";

const [directory = "", name = "", address = "", invitation = "", step] = process.argv.slice(2);

function dieIf(isReached: boolean): void {
  if (isReached) process.kill(process.pid, "SIGKILL");
}

const { write } = MemberDirectory.prototype;
MemberDirectory.prototype.write = function (record) {
  dieIf(step === "added" && record.id !== undefined);
  dieIf(step === "caught up" && record.phase === "member");
  write.call(this, record);
  dieIf(step === "invited");
  dieIf(step === "recorded" && record.id !== undefined);
};

const onStep = (text: string) => dieIf(step === "started" && text.startsWith("add"));
const options = { directory, name, address: parseIp(address), clock: systemClock, onStep };
await EtcdMember.join(options, JSON.parse(invitation) as Invitation);
