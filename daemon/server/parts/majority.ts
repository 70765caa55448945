/** The part by which a majority of the servers confirms reads. It does nothing unless the servers run their own etcd. */
import { randomUUID } from "node:crypto";
import { detach } from "../../../base/defects/index.ts";
import type { EtcdMember } from "../replication/member/etcd-member.ts";
import { replicationPart } from "../replication/part.ts";
import type { ReadMajority } from "../replication/read-majority.ts";
import { addressPart } from "../server-address.ts";
import { serverPart } from "../server-part.ts";
import { issuerPart } from "./backends.ts";
import { levelPart } from "./level.ts";
import { registryPart, storePart } from "./state.ts";

export const majorityPart = serverPart({
  name: "majority",
  needs: {
    address: addressPart,
    replication: replicationPart,
    storage: storePart,
    catalog: registryPart,
    level: levelPart,
    authority: issuerPart,
  },
  async open({ clock, teardown }, { replication, catalog: { registry }, authority: { issuer }, ...needed }) {
    const process = randomUUID();
    let opened: ReadMajority | undefined;
    let opening: Promise<void> | undefined;
    const open = async (member: EtcdMember) => {
      const { ReadMajority } = await import("../replication/read-majority.ts");
      opened = await ReadMajority.open({ ...needed, registry, issuer, member, process, clock });
    };
    const unsubscribe = replication.withMember((member) => {
      opening ??= open(member);
      detach("confirm reads with the other servers", opening);
    });
    teardown.add("majority", async () => {
      unsubscribe();
      await opening;
      await opened?.keeper.close();
    });
    // A server that gets its member later is the only one, so no answer can miss a majority meanwhile.
    await opening;
    const majority = () => opened?.majority;
    return {
      value: { process, majority, forget: async (member: string) => opened?.keeper.forget(member) },
      backends: { majority },
      status: () => opened?.rows() ?? [],
      metrics: () => opened?.metrics() ?? [],
    };
  },
});
