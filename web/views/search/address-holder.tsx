/** Who has an address, anywhere in the fabric. */
import { holderVerdict } from "../../../api/answers/index.ts";
import type { AddressHolder } from "../../../api/index.ts";
import { href } from "../../frame/route.ts";
import { keyOnNode, sources } from "../../live/sources.ts";
import { Facts, Section } from "../../widgets/layout.tsx";
import { Loaded } from "../../widgets/loaded.tsx";
import { Table } from "../../widgets/table.tsx";
import { LinkTo, Time } from "../../widgets/text.tsx";
import { instanceColumns } from "../node.tsx";

export function Holder({ ip }: { ip: string }) {
  return (
    <Loaded feed={sources.address(ip)} what="this address">
      {(holder) => <Held {...holder} />}
    </Loaded>
  );
}

function Held(holder: AddressHolder) {
  const { address, container, service, node, network, route, pool, block, sinceMs, services } = holder;
  return (
    <>
      <Facts
        facts={{
          Address: `${address} ${holderVerdict(holder)}`,
          Container: container && <bdi title={container.id}>{container.name}</bdi>,
          Service: service && <LinkTo view="services" name={service} />,
          Node: node && <LinkTo view="nodes" name={node} />,
          Network: network && <LinkTo view="networks" name={network} />,
          Route: route && <a href={href("search", "", { q: route })}>{route}</a>,
          Pool: pool,
          Block: block,
          Assigned: sinceMs !== undefined && <Time atMs={sinceMs} />,
        }}
      />
      <span class="list">
        <a href={href("flows", "", { from: address })}>Flows from it</a>
        <a href={href("flows", "", { to: address })}>Flows to it</a>
        <a href={href("trace", "", { to: address })}>Trace to it</a>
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
  );
}
