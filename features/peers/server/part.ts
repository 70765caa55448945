/** The part behind `heddle peer`. While the fabric has no peer, it only watches an empty prefix. */
import { problemRows } from "../../../api/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { knownTenant, TenantView } from "../../../base/tenancy/index.ts";
import { backendsPart, questionsPart, serverPart, storePart } from "../../../daemon/server/index.ts";
import { type Rights, wireguardPeerKeys } from "../../../registry/index.ts";
import { PrefixMirror } from "../../../store/index.ts";
import type { PeerDirectory } from "./directory.ts";

declare module "../../../daemon/server/index.ts" {
  interface ServerHooks {
    /** Returns the set that declares a peer. One part has this hook. */
    setOfPeer?(name: string): Promise<string | undefined>;
  }
}

export const peersPart = serverPart({
  name: "peers",
  needs: { storage: storePart, api: backendsPart, questions: questionsPart },
  async open(
    { options, clock, teardown, parts },
    { storage: { store }, api: { registry, writer, fabric }, questions },
  ) {
    const gateways = await PrefixMirror.open(store, wireguardPeerKeys.gateways, clock);
    teardown.add("peers", () => gateways.close());
    let opened: Promise<PeerDirectory> | undefined;
    const peers = () =>
      (opened ??= import("./directory.ts").then(
        (loaded) =>
          new loaded.PeerDirectory({
            store,
            clock,
            registry,
            dnsDomains: options.dnsDomains,
            networks: () => fabric.networks(),
            ask: (nodes, json) => questions.ask(nodes, json),
            setOf: async (name) => parts.hooks.find((hooks) => hooks.setOfPeer)?.setOfPeer?.(name),
          }),
      ));
    const peersOf = async ({ tenant }: Rights) => {
      if (tenant === undefined) return peers();
      const { tenantPeers } = await import("./tenant-peers.ts");
      const networks = TenantView.among(await fabric.networks(), tenant);
      return tenantPeers(
        await peers(),
        networks,
        knownTenant("use peers", tenant, registry.acl.tenants),
        writer,
      );
    };
    return {
      value: peers,
      operations: async () => (await import("./routes.ts")).peerOperations(peersOf),
      tenantProblems: async () =>
        (await (await peers()).specs())
          .filter(({ via }) => !registry.isLive(via))
          .map(({ name, network }) => ({
            code: "gateway-down",
            tenant: registry.tenancy.ofNetwork(network),
            entry: name,
          })),
      status() {
        const down = [...gateways.records.keys()]
          .map(decodeURIComponent)
          .filter((node) => !registry.isLive(node));
        const problems = down.map(
          (node): Problem => ({
            code: "gateway-down",
            subject: node,
            facts: { node, hasLeft: !registry.node(node) },
          }),
        );
        return problemRows("peer gateways", problems);
      },
    };
  },
});
