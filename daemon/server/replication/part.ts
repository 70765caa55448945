/** The part with this server's member of etcd. It precedes the store, which may be in that etcd. */
import { addressPart } from "../server-address.ts";
import { serverPart } from "../server-part.ts";
import { Replication } from "./replication.ts";

export const replicationPart = serverPart({
  name: "replication",
  needs: { address: addressPart },
  async open(context, { address }) {
    const replication = new Replication(context, address);
    context.teardown.add("member of etcd", () => replication.close());
    await replication.open();
    return { value: replication, answerMember: (json, source) => replication.member?.answer(json, source) };
  },
});
