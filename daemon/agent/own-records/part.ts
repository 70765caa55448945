/** The part that lets a node without a server find its own containers and services. */
import { type BalancedServiceItem, serviceAddressesView } from "../../../control/index.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { OwnRecords } from "./own-records.ts";

export const ownRecordsPart = agentPart({
  name: "own records",
  needs: { connection: connectionPart, dataplane: dataplanePart },
  open({ clock, teardown }, { connection: { client, published }, dataplane }) {
    const addresses = client.subscribe(serviceAddressesView);
    const records = new OwnRecords({
      client,
      source: published,
      node: () => dataplane.view.nodes.get(client.node.name),
      balanced: (service) =>
        addresses.items.get(`service/${encodeURIComponent(service)}`) as BalancedServiceItem | undefined,
      clock,
    });
    teardown.add("own records", () => records.close());
    return { value: records };
  },
});
