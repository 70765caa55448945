/** Networks, and how full their pools are. A pool is also full when no block is left for a node that needs one. */
import type { ComponentChildren } from "preact";
import type { CountedPool } from "../../api/index.ts";
import { count, formatNumber, someOf } from "../../base/text/index.ts";
import type { NetworkRecord, PoolUse } from "../../ipam/index.ts";
import { sources } from "../live/sources.ts";
import { Facts, Heading, Notice, Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { LinkTo, Nothing, pairsOf, State, Tags } from "../widgets/text.tsx";
import { Containers } from "./containers.tsx";
import { Problems } from "./now/problems.tsx";
import { PodPolicies, Policies, podPoliciesIn } from "./policies.tsx";
import { Routes } from "./routes.tsx";

/** Never rounds to 0 % or 100 %. */
export function percentOf(share: number): string {
  if (share > 0 && share < 0.01) return "< 1 %";
  return `${Math.floor(100 * (share || 0))} %`;
}

interface PoolRow {
  readonly network: NetworkRecord;
  readonly cidr: string;
  /** Absent for a shared network, if a tenant looks at it. */
  readonly use: CountedPool | undefined;
}

interface PoolTableProps {
  readonly networks: readonly NetworkRecord[];
  /** Shows only the pools of this network. */
  readonly only?: string;
  readonly empty: ComponentChildren;
}

/** The figures are those of `heddle ipam show`. */
export function PoolTable({ networks, only = "", empty }: PoolTableProps) {
  return (
    <Loaded feed={sources.pools(only)} what="the use of pools">
      {(pools) => {
        const uses = new Map(pools.map((use) => [`${use.network} ${use.pool}`, use]));
        const rows = networks.flatMap((network) =>
          network.pools.map(({ cidr }) => ({ network, cidr, use: uses.get(`${network.name} ${cidr}`) })),
        );
        const unobserved = [...new Set(rows.flatMap(({ use }) => use?.unobserved ?? []))];
        const columns = only ? poolColumns : listColumns;
        return (
          <>
            <Table
              label={only ? "Pools" : "Networks"}
              rows={rows}
              columns={columns}
              keyOf={keyOf}
              empty={empty}
            />
            {unobserved.length > 0 && (
              <Notice tone="idle">
                The figures may lack the addresses of {someOf(unobserved)}, which sent no report.
              </Notice>
            )}
          </>
        );
      }}
    </Loaded>
  );
}

const usedShare = ({ use }: PoolRow) => (use ? Number(use.used) / Number(use.size) : 0);

function Meter(row: PoolRow) {
  const { use } = row;
  if (!use) return <Nothing />;
  const width = (share: number) => `${share > 0 ? Math.max(1.5, 100 * share) : 0}%`;
  const observed = sources.fabric.value.value?.pools.find(({ pool }) => pool === use.pool);
  const isFull = observed?.state === "full" || use.free === "0";
  return (
    <span class="meter">
      <svg aria-hidden="true" class={isFull ? "bad" : undefined}>
        <rect class="claimed" width={width(use.blocksClaimed / Number(use.blocks))} height="100%" />
        <rect width={width(usedShare(row))} height="100%" />
      </svg>
      {isFull ? <State is="full" /> : percentOf(usedShare(row))}
    </span>
  );
}

const amount = (text: string | undefined) => (text === undefined ? <Nothing /> : formatNumber(Number(text)));

const poolColumns: readonly Column<PoolRow>[] = [
  { title: "Pool", cell: ({ cidr }) => <span class="address">{cidr}</span> },
  { title: "Usage", cell: (row) => <Meter {...row} />, order: usedShare },
  { title: "Used", cell: ({ use }) => amount(use?.used), class: "number" },
  { title: "Free", cell: ({ use }) => amount(use?.free), class: "number" },
  {
    title: "Blocks claimed",
    cell: ({ use }) =>
      use ? `${formatNumber(use.blocksClaimed)} of ${formatNumber(Number(use.blocks))}` : <Nothing />,
    class: "number optional",
  },
];

const listColumns: readonly Column<PoolRow>[] = [
  {
    title: "Network",
    cell: ({ network }) => <LinkTo view="networks" name={network.name} />,
    order: ({ network }) => network.name,
  },
  ...poolColumns,
  { title: "Backend", cell: ({ network }) => network.backend, class: "optional" },
  {
    title: "Isolation",
    cell: ({ network }) => (network.deleting ? "being deleted" : network.policy),
    class: "wide optional",
  },
];

const keyOf = ({ network, cidr }: PoolRow) => `${network.name} ${cidr}`;

export function Networks() {
  const networks = sources.networks.value.value;
  const hint = (
    <>
      No network exists yet. See <code>heddle network create --help</code>.
    </>
  );
  return (
    <>
      <Heading
        title="Networks"
        note={networks && `${count(networks.length, "network")}; the pale part of a bar is claimed by nodes`}
      />
      <Loaded feed={sources.networks} what="networks">
        {(all) => <PoolTable networks={all} empty={hint} />}
      </Loaded>
      <Routes />
      <Problems problems={sources.fabric.value.value?.problems.filter(({ kind }) => kind === "pool") ?? []} />
    </>
  );
}

type Claim = PoolUse["byNode"][number] & { readonly pool: string };

const claimColumns: readonly Column<Claim>[] = [
  { title: "Node", cell: ({ node }) => <LinkTo view="nodes" name={node} />, order: ({ node }) => node },
  { title: "Pool", cell: ({ pool }) => <span class="address">{pool}</span>, order: ({ pool }) => pool },
  { title: "Blocks", cell: ({ blocks }) => <Tags tags={blocks} max={16} />, class: "wide" },
];

/** Also shows a namespace of Kubernetes, because `CLUSTER:NAMESPACE` takes the network's place in the name of a policy. */
export function NetworkView({ name }: { name: string }) {
  const [cluster, namespace] = name.split(":");
  if (namespace !== undefined)
    return (
      <>
        <Heading title={namespace} note={`namespace of the Kubernetes cluster ${cluster}`} />
        <Policies scope={name} empty="It has no NetworkPolicy." />
      </>
    );
  return (
    <>
      <Heading title={name} note="network" />
      <Loaded feed={sources.networks} what="networks">
        {(all) => {
          const network = all.find((each) => each.name === name);
          return network ? <Network {...network} /> : <p class="empty">No network has this name.</p>;
        }}
      </Loaded>
    </>
  );
}

function Network(network: NetworkRecord) {
  const { name, backend, policy, separate, mtu, masquerade, advertise, labels, deny } = network;
  // A tenant gets only the outline of a shared network.
  if (!backend)
    return <Facts facts={{ Isolation: policy, Pools: network.pools.map(({ cidr }) => cidr).join(", ") }} />;
  const ofPods = podPoliciesIn(name);
  const claimsOf = (pools: readonly PoolUse[]) =>
    pools.flatMap(({ pool, byNode }) => byNode.map((claim) => ({ ...claim, pool })));
  return (
    <>
      <Facts
        facts={{
          Backend: backend,
          Isolation: policy,
          "Separate from bridges": separate && "yes",
          "On every Docker host": network.docker && "yes",
          "In Docker Swarm": network.swarm && "yes",
          "Denied ranges": deny?.join(", "),
          MTU: mtu ?? "automatic",
          Masquerade: masquerade ? "yes" : "no",
          "Announced by BGP": advertise && "yes",
          Labels: pairsOf(labels).length > 0 && <Tags tags={pairsOf(labels)} max={64} />,
        }}
      />
      <Section title="Pools">
        <PoolTable networks={[network]} only={name} empty="" />
      </Section>
      <Routes network={name} />
      <Policies
        scope={name}
        empty={ofPods.length > 0 ? "The network has none of its own." : "No policy restricts its containers."}
      />
      {ofPods.length > 0 && <PodPolicies policies={ofPods} />}
      <Containers network={name} />
      <Section title="Blocks by node">
        <Loaded feed={sources.pools(name)} what="blocks">
          {(pools) => (
            <Table
              label="Blocks by node"
              rows={claimsOf(pools)}
              columns={claimColumns}
              keyOf={({ node, epoch, pool }) => `${node} ${epoch} ${pool}`}
              empty="No node has claimed a block."
            />
          )}
        </Loaded>
      </Section>
    </>
  );
}
