/** Who has an address, anywhere in the fabric. */
import type { AddressHolder } from "../../../api/index.ts";
import { href } from "../../frame/route.ts";
import { keyOnNode, sources } from "../../live/sources.ts";
import { Facts, Section } from "../../widgets/layout.tsx";
import { Loaded } from "../../widgets/loaded.tsx";
import { Table } from "../../widgets/table.tsx";
import { LinkTo, Time } from "../../widgets/text.tsx";
import { instanceColumns } from "../node.tsx";

const kinds: Readonly<Record<AddressHolder["kind"], string>> = {
  container: "a container",
  node: "a node",
  gateway: "a gateway",
  service: "a service, as its service address",
  quarantined: "nobody; it was released a moment ago",
  reserved: "nobody; it is never assigned",
  free: "nobody; it is free",
  outside: "nobody in this fabric",
  shared: "unknown; it is in a shared network",
  unobserved: "unknown; its node could not be asked",
};

export function Holder({ ip }: { ip: string }) {
  return (
    <Loaded feed={sources.address(ip)} what="this address">
      {({ kind, container, service, node, network, pool, block, sinceMs, reason, services }) => (
        <>
          <Facts
            facts={{
              "Held by": kinds[kind],
              Container: container && <bdi title={container.id}>{container.name}</bdi>,
              Service: service && <LinkTo view="services" name={service} />,
              Node: node && <LinkTo view="nodes" name={node} />,
              Network: network && <LinkTo view="networks" name={network} />,
              Pool: pool,
              Block: block,
              Assigned: sinceMs !== undefined && <Time atMs={sinceMs} />,
              Reason: reason,
            }}
          />
          <span class="list">
            <a href={href("flows", "", { from: ip })}>Flows from it</a>
            <a href={href("flows", "", { to: ip })}>Flows to it</a>
            <a href={href("trace", "", { to: ip })}>Trace to it</a>
          </span>
          {services.length > 0 && (
            <Section title="Services">
              <Table
                label="Services"
                rows={services}
                columns={instanceColumns}
                keyOf={keyOnNode}
                empty=""
                pageRows={20}
              />
            </Section>
          )}
        </>
      )}
    </Loaded>
  );
}
