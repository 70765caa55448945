/** The part that registers the services of podman's containers, and reports what those containers lack. */
import {
  agentPart,
  dataplanePart,
  journalPart,
  nodePart,
  registrationsPart,
  tenantServicesPart,
  underlayPart,
} from "../../../daemon/agent/index.ts";
import { isPodmanRequest } from "../../../plugins/index.ts";
import { openServicesPart } from "../../open-access/agent/part.ts";
import { policyPart } from "../../policy/agent/part.ts";
import { containersPart } from "../part.ts";
import { isOfPodman } from "../registrar/owned.ts";
import type { NodePodman } from "./node-podman.ts";

export const podmanPart = agentPart({
  name: "podman",
  needs: {
    node: nodePart,
    underlay: underlayPart,
    registrations: registrationsPart,
    dataplane: dataplanePart,
    policies: policyPart,
    tenants: tenantServicesPart,
    journal: journalPart,
    access: openServicesPart,
    facts: containersPart,
  },
  async open(
    context,
    { node, underlay, registrations, dataplane, policies, tenants, journal, access, facts },
  ) {
    const registry = registrations.backend;
    let opened: Promise<NodePodman> | undefined;
    let podman: NodePodman | undefined;
    /** Most hosts have no podman, and a connection to its socket starts a process. */
    const openIfUsed = () => {
      if (opened || !dataplane.endpoints.list().some(({ request }) => isPodmanRequest(request))) return;
      open().catch((error: unknown) => context.log.error({ error }, "podman: follow its containers"));
    };
    const open = () => {
      const nodeAddress = () => underlay.addresses[0];
      const needed = {
        node: node.name,
        nodeAddress,
        registry,
        dataplane,
        policies,
        journal,
        access,
        labels: facts.labels,
        onTenants: tenants.onChange,
      };
      opened = import("./node-podman.ts").then(
        async ({ NodePodman }) => (podman = await NodePodman.open(context, needed)),
      );
      return opened;
    };
    context.teardown.add("podman", async () => (await opened)?.close());
    context.teardown.add("podman's endpoints", dataplane.endpoints.onChange(openIfUsed));
    // Registrations of the previous run are checked before a server receives them.
    if (registry.services().some(isOfPodman)) await open();
    openIfUsed();
    return {
      status: async () => (await opened)?.rows() ?? [],
      tenantProblems: (owners) => podman?.tenantProblems(owners) ?? [],
    };
  },
});
