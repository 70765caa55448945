/** The part that runs the WireGuard mesh and adds its tunnels to the desired state. */
import { agentPart, connectionPart, dataplanePart, nodePathsMax } from "../../daemon/agent/index.ts";
import { kernelHasWireguard } from "../../kernel/index.ts";
import { KeyChange } from "./key-change.ts";
import { wireguardKeyPart } from "./key-part.ts";
import { wireguardFiles } from "./purge-wireguard.ts";

export const wireguardPart = agentPart({
  name: "wireguard",
  needs: { wireguard: wireguardKeyPart, connection: connectionPart, dataplane: dataplanePart },
  open({ options, clock, teardown }, { wireguard, connection, dataplane }) {
    const keyChange = new KeyChange(connection.client, clock);
    teardown.add("change of the key", () => keyChange.close());
    teardown.add("WireGuard", () => wireguard.close());
    return {
      value: wireguard,
      start: () =>
        wireguard.start({
          demand: dataplane.reconciler.demand,
          budget: dataplane.reconciler.probeBudget,
          onChange: () => dataplane.apply(),
          onNewKey: () => connection.client.rejoin(),
          keyChange,
          server: () => (connection.client.state.connected ? connection.client.state.address : undefined),
        }),
      applied: (_state, _isRulesetReplaced, isLocal) => wireguard.applied(isLocal),
      desired: (state, { view, isMember }) => wireguard.extend(state, view, isMember),
      hostUses: () => ({
        ...(wireguard.uses && { wireguard: wireguard.uses }),
        ...(wireguard.isVxlanClosed && { isVxlanClosed: true }),
      }),
      pending: () => wireguard.settled().then((problem) => problem && `its WireGuard peers: ${problem}`),
      report() {
        const nodes = wireguard.closingPaths.slice(0, nodePathsMax);
        return nodes.length > 0 ? { "plain-paths": { nodes } } : {};
      },
      answers: {
        "has-wireguard": async () =>
          String(options.wireguard.allowsWireguardGo || (await kernelHasWireguard())),
      },
      status: () => wireguard.components(),
    };
  },
  purge: ({ dataDir }) => ({ files: wireguardFiles(dataDir) }),
});
