/**
 * The part that ends the flows which got in while another program had removed or changed the rules, as a reload of the
 * host's firewall does, and those that a network refuses since it became `separate` or denies a range.
 * It loads its code at the first repair that may have let a flow in.
 */
import { isDeepStrictEqual } from "node:util";
import { problemRows } from "../../api/index.ts";
import type { Ip } from "../../base/addr/index.ts";
import { agentPart, dataplanePart } from "../../daemon/agent/index.ts";
import { hasTable, type NodeDesired } from "../../overlay/index.ts";
import { policyPart } from "../policy/agent/part.ts";
import { declared } from "./declared.ts";
import { type GapCloser, loadGapCloser } from "./kernel/index.ts";

export const gapPart = agentPart({
  name: "flows after a repair",
  declared,
  needs: { dataplane: dataplanePart, policies: policyPart },
  open({ kernel, clock, log, teardown }, { dataplane, policies }) {
    let applied: NodeDesired | undefined;
    let opening: Promise<GapCloser> | undefined;
    let closer: GapCloser | undefined;
    const isLeased = (ip: Ip) => dataplane.ipam.leaseAt(ip) !== undefined;
    const open = async () => {
      const [{ GapCloser, isolationRefuses }, { policyRefuses }] = await Promise.all([
        loadGapCloser(),
        import("./policy-refuses.ts"),
      ]);
      closer = new GapCloser({
        kernel,
        clock,
        async rules(hostAddresses, withPolicies) {
          const { networks = [], serviceRanges = [] } = applied ?? {};
          const compared = networks.some(({ separate }) => separate)
            ? await dataplane.reconciler.compare()
            : undefined;
          const bridgeSubnets = compared?.hostBridges.map(({ subnet }) => subnet) ?? [];
          const facts = { ...applied, networks, serviceRanges, hostAddresses, bridgeSubnets, isLeased };
          const byPolicy = withPolicies
            ? policyRefuses(policies.facts(), dataplane.view, hostAddresses)
            : () => false;
          return {
            networks,
            refuses: (each) => isolationRefuses(each, facts) || byPolicy(each),
          };
        },
        onEnded: (flows) =>
          log.warn({ flows }, "the rules were missing or have changed; ended open flows that they refuse"),
      });
      return closer;
    };
    const use = (action: (closer: GapCloser) => void) => {
      opening ??= open();
      opening
        .then(action)
        .catch((error: unknown) => log.error({ error }, "end flows after a repair of the rules"));
    };
    teardown.add("flows after a repair", () =>
      opening?.then(
        (opened) => opened.stop(),
        () => undefined,
      ),
    );
    let isPolicyRepairDue = false;
    // At the start, the policies are loaded before the first pass has named the networks.
    const reportPolicyRepair = () => {
      if (!isPolicyRepairDue || !applied) return;
      isPolicyRepairDue = false;
      if (policies.endpoints.length > 0) use((opened) => opened.repaired("policies"));
    };
    policies.filter.onRepaired(() => {
      isPolicyRepairDue = true;
      reportPolicyRepair();
    });
    return {
      async start() {
        if (await hasTable(kernel, declared.tables.ended)) use((opened) => opened.inherit());
      },
      applied(state, isRulesetReplaced) {
        const before = applied;
        applied = state;
        reportPolicyRepair();
        if (!isRulesetReplaced) return;
        // While the networks stay the same, a search without a gap ends nothing. It only costs time.
        const isSame = (key: keyof NodeDesired) => isDeepStrictEqual(before?.[key], state[key]);
        const hasSameMachines = String(before?.floor?.machines) === String(state.floor?.machines);
        const isForPorts = isSame("networks") && hasSameMachines && !(isSame("published") && isSame("floor"));
        const hasEndpoints = state.endpoints.length > 0;
        if (
          !isForPorts &&
          state.networks.some(
            ({ policy, separate, deny, denyExceptDns }) =>
              separate || (hasEndpoints && (policy !== "open" || deny || denyExceptDns)),
          )
        )
          use((opened) => opened.repaired("isolation"));
      },
      async pending() {
        const problem = await opening?.then((opened) => opened.settled());
        return problem && `the end of flows that got in while its rules were missing: ${problem.message}`;
      },
      status() {
        if (!closer?.problem) return [];
        const facts = { kind: "gap", error: closer.problem.message } as const;
        return problemRows("flow repair", [{ code: "flows-not-ended", facts }]);
      },
    };
  },
});
