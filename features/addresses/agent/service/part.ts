/** The part that balances service addresses, and adds their ranges to the desired state. */
import { serviceAddressesView } from "../../../../control/index.ts";
import {
  agentPart,
  connectionPart,
  dataplanePart,
  ownRecordsPart,
  rangesPart,
} from "../../../../daemon/agent/index.ts";
import { flowsPart } from "../../../conntrack/part.ts";
import { policyPart } from "../../../policy/agent/part.ts";
import { routesPart } from "../../../routes/agent/part.ts";
import { wireguardPart } from "../../../wireguard/part.ts";
import { declared } from "../../declared.ts";
import { ServiceBalancer } from "../../kernel/service/balancer.ts";
import { publicAddressesPart } from "../public/part.ts";
import { ServiceAddresses } from "./service-addresses.ts";
import { UnreachableNodes } from "./unreachable-nodes.ts";

export const serviceAddressesPart = agentPart({
  name: "service addresses",
  declared,
  needs: {
    connection: connectionPart,
    dataplane: dataplanePart,
    own: ownRecordsPart,
    hostRanges: rangesPart,
    policies: policyPart,
    publicAddresses: publicAddressesPart,
    routes: routesPart,
    sweeper: flowsPart,
    wireguard: wireguardPart,
  },
  open(
    { options, kernel, clock, teardown },
    { connection, dataplane, own, hostRanges, policies, publicAddresses, routes, sweeper, wireguard },
  ) {
    const unreachable = new UnreachableNodes({
      wireguard,
      clock,
      view: () => dataplane.view,
      isRouted: (ip) => routes()?.leadsTo(ip),
    });
    teardown.add("unreachable nodes", () => unreachable.close());
    const balancer = new ServiceBalancer({
      kernel,
      clock,
      onLoaded: (change) => {
        sweeper.balanced(change);
        publicAddresses.balanced(change);
      },
    });
    teardown.add("service addresses", () => balancer.stop());
    const services = new ServiceAddresses({
      view: connection.client.subscribe(serviceAddressesView),
      own,
      node: { name: connection.client.node.name, zone: options.zone },
      balancer,
      unreachable,
      hostRanges,
      policies,
      publicAddresses,
      onRanges: () => dataplane.apply(),
    });
    return {
      value: services,
      unreachable,
      balancedAddresses: (service) => services.addressesOf(service),
      hostUses: () => (services.byName.size > 0 ? { serviceRanges: services.ranges } : {}),
      start: () => balancer.start(),
      desired: (state) => {
        services.placeAt(state);
        return { ...state, serviceRanges: services.ranges };
      },
      async pending() {
        const problem = await balancer.caughtUp();
        return problem && `its service addresses: ${problem.message}`;
      },
      tenantProblems: ({ tenancy }) =>
        services
          .failing()
          .map((name) => ({ tenant: tenancy.ofName(name), code: "service-addresses-failing", entry: name })),
      status: () => services.components(),
    };
  },
});
