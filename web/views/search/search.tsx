/** Explains whatever was typed: who has an address, what DNS answers for a name, and the entries that match a text. */
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import type { ContainerList } from "../../../api/index.ts";
import { route } from "../../frame/route.ts";
import { sources } from "../../live/sources.ts";
import { useFeed } from "../../live/stream.ts";
import { useAnswer } from "../../live/use-answer.ts";
import { Heading, matcher, Section } from "../../widgets/layout.tsx";
import { Failure, hiddenKinds, RightsNote } from "../../widgets/loaded.tsx";
import { Table } from "../../widgets/table.tsx";
import { ContainerTable } from "../containers.tsx";
import { KeyTable } from "../keys/keys.tsx";
import { NetworkTable } from "../networks.tsx";
import { nodeColumns, nodeRows } from "../nodes.tsx";
import { serviceColumns, servicesOf } from "../services.tsx";
import { Holder } from "./address-holder.tsx";
import { DnsAnswer } from "./dns-answer.tsx";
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
  const feeds = {
    services: useFeed(sources.instances),
    nodes: useFeed(sources.nodes),
    networks: useFeed(sources.networks),
    keys: useFeed(sources.keys(text)),
  };
  const matches = matcher(text);
  const instances = feeds.services.value.value;
  const services = useMemo(() => {
    const found = new Set(
      instances?.filter(({ name, id, tags }) => matches([name, id, ...tags])).map(({ name }) => name),
    );
    return servicesOf(instances?.filter(({ name }) => found.has(name)) ?? []);
  }, [instances]);
  const nodes = nodeRows(feeds.nodes.value.value?.filter(({ name }) => matches([name])) ?? []);
  const networks =
    feeds.networks.value.value?.filter(({ name, pools }) =>
      matches([name, ...pools.map(({ cidr }) => cidr)]),
    ) ?? [];
  const keys = feeds.keys.value.value ?? [];
  const attached = useAnswer<ContainerList>("/v1/heddle/containers");
  const containers =
    attached?.body?.containers.filter(
      ({ container }) => matches([container?.name]) || container?.id.startsWith(text),
    ) ?? [];

  const isExact = ({ name }: { name: string }) => name.toLowerCase() === text.toLowerCase();
  const known = services.some(isExact)
    ? `${text}.service.heddle`
    : nodes.some(isExact) && `${text}.node.heddle`;
  const dnsName = known || (/^[\w*-]+(\.[\w*-]+)+\.?$/.test(text) && text);
  const byName = ({ name }: { name: string }) => name;
  const section = (title: string, { length }: readonly unknown[], table: ComponentChildren) =>
    length > 0 && <Section title={title}>{table}</Section>;
  const isEmpty = [services, containers, nodes, networks, keys].every(({ length }) => length === 0);
  const isLoading = !attached || Object.values(feeds).some(({ isCurrent }) => !isCurrent.value);
  return (
    <>
      <RightsNote kinds={hiddenKinds("service", "node", "key")} />
      {dnsName && <DnsAnswer name={dnsName} />}
      {section(
        "Services",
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
        nodes,
        <Table label="Nodes" rows={nodes} columns={nodeColumns} keyOf={byName} empty="" pageRows={10} />,
      )}
      {section("Containers", containers, <ContainerTable containers={containers} empty="" />)}
      {section("Networks", networks, <NetworkTable networks={networks} empty="" />)}
      {section("Keys", keys, <KeyTable names={keys} prefix="" empty="" />)}
      {isEmpty && !dnsName && (
        <p class="empty">
          {isLoading
            ? "Searching…"
            : "No service, container, node or network matches, and no key starts with this."}
        </p>
      )}
      {attached?.failure && <Failure failure={attached.failure} action="search containers" />}
      {Object.entries(feeds).map(
        ([what, { failure }]) =>
          failure.value &&
          failure.value.status !== 404 && (
            <Failure key={what} failure={failure.value} action={`search ${what}`} />
          ),
      )}
    </>
  );
}
