/** Federation: the datacenters that this one reads, those that read it, and the services that they see. */
import { count, formatDuration, formatNumber } from "../../base/text/index.ts";
import type { AdmittedDatacenter, LinkStatus } from "../../control/index.ts";
import { type ExportedService, sources } from "../live/sources.ts";
import { Heading, Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { LinkTo, Nothing, State, Time } from "../widgets/text.tsx";

const duration = (ms: number | undefined) => (ms === undefined ? <Nothing /> : formatDuration(ms));

const linkColumns: readonly Column<LinkStatus>[] = [
  { title: "Datacenter", cell: ({ name }) => name },
  { title: "State", cell: ({ state }) => <State is={state} /> },
  { title: "Round trip", cell: ({ roundTripMs }) => duration(roundTripMs), class: "number" },
  { title: "Age of copy", cell: ({ ageMs }) => duration(ageMs), class: "number" },
  { title: "Services", cell: ({ services }) => formatNumber(services), class: "number" },
  {
    title: "Certificate ends",
    cell: (link) => <Time atMs={link.certificateUntilMs} as="in" />,
    class: "optional",
  },
  { title: "Details", cell: (link) => <LinkDetails {...link} />, class: "wide" },
];

function LinkDetails({ servers, learnedServers = [], error, overlaps, leftOut, leftOutCount }: LinkStatus) {
  return (
    <>
      {error && <div>{error}</div>}
      {overlaps.length > 0 && <div>Pools that overlap local ranges: {overlaps.join(", ")}</div>}
      {leftOutCount > 0 && (
        <details>
          <summary>{count(leftOutCount, "instance")} left out</summary>
          {leftOut.map((line) => (
            <div key={line}>{line}</div>
          ))}
        </details>
      )}
      <div class="muted">{[...servers, ...learnedServers].join(", ")}</div>
    </>
  );
}

const admittedColumns: readonly Column<AdmittedDatacenter>[] = [
  { title: "Datacenter", cell: ({ name }) => name },
  { title: "Access", cell: ({ revoked }) => <State is={revoked ? "revoked" : "allowed"} /> },
  {
    title: "Certificate ends",
    cell: (each) => <Time atMs={each.certificateUntilMs} as="in" />,
    class: "wide",
  },
];

const exportColumns: readonly Column<ExportedService>[] = [
  {
    title: "Service",
    cell: ({ service }) => (service === "*" ? "all services" : <LinkTo view="services" name={service} />),
  },
  { title: "Instances", cell: ({ instances }) => formatNumber(instances), class: "wide" },
];

const byName = ({ name }: { name: string }) => name;

export function Datacenters() {
  const own = sources.process.value.value?.datacenter;
  const hint = (
    <>
      This datacenter reads no other. See <code>heddle link --help</code>.
    </>
  );
  return (
    <>
      <Heading title="Datacenters" note={own && `This is ${own}`} />
      <Section title="Links" note="datacenters that this one reads">
        <Loaded feed={sources.links} what="links">
          {(rows) => <Table label="Links" rows={rows} columns={linkColumns} keyOf={byName} empty={hint} />}
        </Loaded>
      </Section>
      <Section title="Readers" note="datacenters that read this one">
        <Loaded feed={sources.admitted} what="readers">
          {(rows) => (
            <Table
              label="Readers"
              rows={rows}
              columns={admittedColumns}
              keyOf={byName}
              empty="No other datacenter reads this one."
            />
          )}
        </Loaded>
      </Section>
      <Section title="Exports" note="services that readers see">
        <Loaded feed={sources.exports} what="exports">
          {(rows) => (
            <Table
              label="Exports"
              rows={rows}
              columns={exportColumns}
              keyOf={({ service }) => service}
              empty="No service is exported."
            />
          )}
        </Loaded>
      </Section>
    </>
  );
}
