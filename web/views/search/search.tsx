/** Explains whatever was typed: who has an address, what DNS answers for a name, and the entries that match a text. */
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { route } from "../../frame/route.ts";
import type { StreamedFeed } from "../../live/feed.ts";
import { sources } from "../../live/sources.ts";
import { isOperator, viewStanding } from "../../live/standing.ts";
import { Heading, matcher, Section } from "../../widgets/layout.tsx";
import { hiddenKinds, Loaded, RightsNote } from "../../widgets/loaded.tsx";
import { Table } from "../../widgets/table.tsx";
import { ContainerTable } from "../containers.tsx";
import { KeyTable } from "../keys/keys.tsx";
import { PoolTable } from "../networks.tsx";
import { nodeColumns, nodeRows } from "../nodes.tsx";
import { RouteTable } from "../routes.tsx";
import { serviceColumns, servicesOf } from "../services.tsx";
import { Holder } from "./address-holder.tsx";
import { DnsAnswer, mayExplain } from "./dns-answer.tsx";
import { readAddress } from "./read-address.ts";

export function Search() {
  const text = route.value.query["q"]?.trim() ?? "";
  const address = readAddress(text);
  return (
    <>
      <Heading title={<bdi>{text || "Search"}</bdi>} note={text && (address ? "address" : "search")} />
      {text === "" && <p class="empty">Type a name, an address or the start of a key into the search box.</p>}
      {text !== "" && (address ? <Holder ip={address} /> : <Matches key={text} text={text} />)}
    </>
  );
}

function Matches({ text }: { text: string }) {
  const matches = matcher(text);
  const instances = sources.instances.value.value;
  const services = useMemo(() => {
    const found = new Set(
      instances?.filter(({ name, id, tags }) => matches([name, id, ...tags])).map(({ name }) => name),
    );
    return servicesOf(instances?.filter(({ name }) => found.has(name)) ?? []);
  }, [instances]);
  const nodes = nodeRows(sources.nodes.value.value?.filter(({ name }) => matches([name])) ?? []);
  const networks =
    sources.networks.value.value?.filter(({ name, pools }) =>
      matches([name, ...pools.map(({ cidr }) => cidr)]),
    ) ?? [];
  const ofOperator = isOperator.value ? sources.routes.value.value : undefined;
  const routes = ofOperator?.filter(({ range, via }) => matches([range, ...via])) ?? [];
  const keys = sources.keys(text).value.value ?? [];
  const containers =
    sources
      .containers({})
      .value.value?.containers.filter(
        ({ container }) => matches([container?.name]) || container?.id.startsWith(text),
      ) ?? [];

  const isExact = ({ name }: { name: string }) => name.toLowerCase() === text.toLowerCase();
  const known = services.some(isExact)
    ? `${text}.service.heddle`
    : nodes.some(isExact) && `${text}.node.heddle`;
  const dnsName = mayExplain.value && (known || (/^[\w*-]+(\.[\w*-]+)+\.?$/.test(text) && text));
  const byName = ({ name }: { name: string }) => name;
  const section = (
    title: string,
    feed: StreamedFeed<unknown>,
    { length }: readonly unknown[],
    table: ComponentChildren,
  ) => (
    <Loaded feed={feed} what={title.toLowerCase()} missing={null} isQuiet>
      {() => length > 0 && <Section title={title}>{table}</Section>}
    </Loaded>
  );
  const isEmpty = [services, containers, nodes, networks, routes, keys].every(({ length }) => length === 0);
  return (
    <>
      <RightsNote kinds={hiddenKinds("service", "node", "key")} />
      {dnsName && <DnsAnswer name={dnsName} />}
      {section(
        "Services",
        sources.instances,
        services,
        <Table
          label="Services"
          rows={services}
          columns={serviceColumns}
          keyOf={byName}
          empty=""
          pageRows={10}
        />,
      )}
      {section(
        "Nodes",
        sources.nodes,
        nodes,
        <Table label="Nodes" rows={nodes} columns={nodeColumns} keyOf={byName} empty="" pageRows={10} />,
      )}
      {section(
        "Containers",
        sources.containers({}),
        containers,
        <ContainerTable containers={containers} empty="" />,
      )}
      {section("Networks", sources.networks, networks, <PoolTable networks={networks} empty="" />)}
      {isOperator.value && section("Routes", sources.routes, routes, <RouteTable routes={routes} />)}
      {section("Keys", sources.keys(text), keys, <KeyTable names={keys} prefix="" empty="" />)}
      {isEmpty && !dnsName && <p class="empty">{nothingFound()}</p>}
    </>
  );
}

function nothingFound(): string {
  if (viewStanding.value === "updating") return "Searching…";
  if (viewStanding.value !== "live") return "Nothing matches in what could be read.";
  return "No service, container, node, network or route matches, and no key starts with this.";
}
