/** `heddle network create | update | ls | rm`. */

import { FabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { lazyCrypto } from "../../base/memory/index.ts";
import { tenantLabel } from "../../base/tenancy/index.ts";
import { count } from "../../base/text/index.ts";
import { uniqueLocalBlock } from "../../host/index.ts";
import {
  deniesMetadata,
  familiesOf,
  type Isolation,
  type NetworkRecord,
  type NetworkSpec,
  type RoutedClients,
} from "../../ipam/index.ts";
import { type BackendName, isAdvertised } from "../../overlay/index.ts";
import { isLabelKey, type Labels } from "../../policy/index.ts";
import { connect } from "../connection.ts";
import { awaitDockerNetworks, warnOfDockersPools } from "../docker-networks.ts";
import { assertPoolsUnused } from "../host-pools.ts";
import { keyValues } from "../key-values.ts";
import { type RemoteOptions, wholeNumber } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

interface PoolOptions {
  readonly ipv6?: boolean;
  readonly pool?: readonly string[];
  readonly blockPrefix?: readonly string[];
  readonly force?: boolean;
}

interface DenyOptions {
  readonly deny?: readonly string[];
  readonly allow?: readonly string[];
  readonly allowMetadata?: boolean;
}

interface CreateOptions extends RemoteOptions, PoolOptions, DenyOptions {
  readonly tenant?: string;
  readonly backend?: BackendName;
  readonly mtu?: string;
  readonly masquerade: boolean;
  readonly policy: Isolation;
  readonly separate?: boolean;
  readonly docker?: boolean;
  readonly swarm?: boolean;
  readonly routedClients?: RoutedClients;
  readonly advertise?: boolean;
  readonly encrypt?: boolean;
  readonly label?: readonly string[];
}

export async function create(name: string, options: CreateOptions): Promise<void> {
  const spec = specOf(name, options);
  await assertPoolsUnused(`create network ${JSON.stringify(name)}`, options.pool ?? [], options);
  const network = await connect(options).createNetwork(spec);
  if (network.docker || network.swarm) {
    warnOfDockersPools(network.pools.map(({ cidr }) => cidr));
    await awaitDockerNetworks(options);
  }
  print(options, network, () => `created network ${network.name}: ${showPools(network)}`);
}

interface UpdateOptions extends RemoteOptions, PoolOptions, DenyOptions {
  readonly removeAllow?: readonly string[];
  readonly removeDeny?: readonly string[];
  readonly label?: readonly string[];
  readonly separate?: boolean;
  readonly docker?: boolean;
  readonly swarm?: boolean;
  readonly routedClients?: RoutedClients;
  readonly removeLabel?: readonly string[];
}

export async function update(name: string, options: UpdateOptions): Promise<void> {
  const { label = [], removeLabel = [], separate, routedClients, deny, removeDeny, allowMetadata } = options;
  const { docker, swarm, ipv6 } = options;
  const fail = (why: string) =>
    new FabricError("CLI_USAGE", `update network ${JSON.stringify(name)}: ${why}`);
  const given = poolSpecs(`update network ${JSON.stringify(name)}`, options);
  const hasLabels = label.length + removeLabel.length > 0;
  const denial = {
    ...(deny && { deny }),
    ...(removeDeny && { removeDeny }),
    ...(options.allow && { allow: options.allow }),
    ...(options.removeAllow && { removeAllow: options.removeAllow }),
    ...(allowMetadata !== undefined && { allowMetadata }),
  };
  const hasDenial = Object.keys(denial).length > 0;
  if (
    !hasLabels &&
    !hasDenial &&
    given.length === 0 &&
    (separate ?? docker ?? swarm ?? ipv6 ?? routedClients) === undefined
  )
    throw fail(
      "nothing to change; give --pool, --docker, --separate, --routed-clients, --deny, --label or another option of --help",
    );
  const added = keyValues("--label", label);
  for (const key of removeLabel) {
    if (!isLabelKey(key))
      throw fail(`${JSON.stringify(key)} is not a label name; give --remove-label the name alone`);
    if (Object.hasOwn(added, key)) throw fail(`label ${key} is both set and removed; omit one`);
  }
  const removed = Object.fromEntries(removeLabel.map((key) => [key, null]));
  const client = connect(options);
  const networks = given.length > 0 || ipv6 ? await client.networks() : [];
  const known = networks.flatMap((each) => each.pools);
  const own = networks.find((each) => each.name === name)?.pools ?? [];
  const pools = ipv6 && !given.some(isIpv6) ? [...given, own.find(isIpv6) ?? newIpv6Pool()] : given;
  const fresh = pools.map(({ cidr }) => cidr).filter((cidr) => !known.some((pool) => pool.cidr === cidr));
  await assertPoolsUnused(`update network ${JSON.stringify(name)}`, fresh, options);
  const network = await client.updateNetwork(name, {
    ...(hasLabels && { labels: { ...added, ...removed } }),
    ...(pools.length > 0 && { pools }),
    ...(separate !== undefined && { separate }),
    ...(docker !== undefined && { docker }),
    ...(swarm !== undefined && { swarm }),
    ...(routedClients && { routedClients }),
    ...denial,
  });
  if (fresh.length > 0)
    process.stderr.write(
      "heddle: restart containers that are in several networks, so that they get a route to the new pool\n",
    );
  if ((docker || swarm) && !ipv6 && familiesOf(network).length > 1)
    process.stderr.write(
      `heddle: ${printable(name)} has IPv6, unlike a default network of Docker; let its servers listen on :: too, because clients such as HAProxy try only the first address of a name\n`,
    );
  const isInDocker = network.docker || network.swarm;
  if (isInDocker) warnOfDockersPools(docker || swarm ? network.pools.map(({ cidr }) => cidr) : fresh);
  if ((docker ?? swarm) !== undefined || (isInDocker && fresh.length > 0)) await awaitDockerNetworks(options);
  const changed = [
    ...(pools.length > 0 ? [showPools(network)] : []),
    ...(separate === undefined ? [] : [`${separate ? "" : "not "}separate from the hosts' bridges`]),
    ...(docker === undefined ? [] : [docker ? "in Docker on every host" : "no longer kept in Docker"]),
    ...(swarm === undefined ? [] : [swarm ? "in Swarm" : "no longer kept in Swarm"]),
    ...(routedClients ? [`routed clients: ${routedClients}`] : []),
    ...((options.allow ?? options.removeAllow) ? [`allowed: ${network.allow?.join(", ") || "none"}`] : []),
    ...((deny ?? removeDeny ?? allowMetadata) === undefined ? [] : [`denied: ${showDenied(network)}`]),
    ...(hasLabels ? [showLabels(network.labels) ?? "no labels"] : []),
  ];
  print(options, network, () => `updated network ${name}: ${changed.join("; ")}`);
}

function isIpv6({ cidr }: { readonly cidr: string }): boolean {
  return cidr.includes(":");
}

function newIpv6Pool(): { readonly cidr: string } {
  return { cidr: uniqueLocalBlock(lazyCrypto().randomBytes(5)) };
}

function showPools({ pools }: NetworkRecord): string {
  return pools.map(({ cidr, blockPrefix }) => `${cidr} in blocks of /${blockPrefix}`).join(", ");
}

export function showDenied(network: NetworkRecord): string {
  const metadata = deniesMetadata(network) ? ["the metadata addresses of clouds"] : [];
  return [...(network.deny ?? []), ...metadata].join(", ") || "none";
}

export function showLabels(labels: Labels = {}): string | undefined {
  return (
    Object.entries(labels)
      .map(([key, value]) => `${key}=${value}`)
      .join(",") || undefined
  );
}

export async function list(options: RemoteOptions): Promise<void> {
  const networks = await connect(options).networks();
  print(options, networks, () =>
    table(
      ["NAME", "POOLS", "BLOCKS", "BACKEND", "MTU", "MASQUERADE", "POLICY", "ADVERTISED", "DOCKER", "LABELS"],
      networks.map((network) =>
        isOutline(network)
          ? [
              network.name,
              network.pools.map(({ cidr }) => cidr).join(" "),
              ...Array(4).fill(undefined),
              network.policy,
              ...Array(3).fill(undefined),
            ]
          : [
              network.name,
              network.pools.map(({ cidr }) => cidr).join(" "),
              network.pools.map(({ blockPrefix }) => `/${blockPrefix}`).join(" "),
              network.backend,
              network.mtu,
              network.masquerade ? "yes" : "no",
              network.separate ? network.policy : `${network.policy},no-separate`,
              isAdvertised(network) ? "yes" : "no",
              [network.docker && "yes", network.swarm && "swarm"].filter(Boolean).join() || "no",
              showLabels(network.labels),
            ],
      ),
    ),
  );
}

/** A tenant gets only the name, the policy and the pools of a shared network. */
export function isOutline({ backend }: { readonly backend?: string }): boolean {
  return backend === undefined;
}

interface RemoveOptions extends RemoteOptions {
  readonly force?: boolean;
}

export async function remove(name: string, options: RemoveOptions): Promise<void> {
  const client = connect(options);
  const isInDocker = (await client.networks()).some(
    (each) => each.name === name && (each.docker || each.swarm),
  );
  await client.deleteNetwork(name, { force: options.force ?? false });
  if (isInDocker) await awaitDockerNetworks(options);
  print(options, { removed: name }, () => `deleted network ${name}`);
}

function specOf(
  name: string,
  {
    ipv6,
    backend,
    mtu,
    masquerade,
    policy,
    separate,
    docker,
    swarm,
    routedClients,
    deny,
    allow,
    allowMetadata,
    advertise,
    encrypt,
    label = [],
    tenant,
    ...rest
  }: CreateOptions,
): NetworkSpec {
  if (encrypt && backend !== undefined && backend !== "auto" && backend !== "wireguard") {
    throw new FabricError(
      "CLI_USAGE",
      `create network ${JSON.stringify(name)}: backend ${backend} does not encrypt; omit --backend or --encrypt`,
    );
  }
  const labels = { ...keyValues("--label", label), ...(tenant !== undefined && { [tenantLabel]: tenant }) };
  return {
    name,
    pools: poolSpecs(`create network ${JSON.stringify(name)}`, rest),
    ...(ipv6 && { ipv6 }),
    ...(backend && { backend }),
    ...(encrypt && { backend: "wireguard" }),
    masquerade,
    policy,
    ...(separate !== undefined && { separate }),
    ...(docker && { docker }),
    ...(swarm && { swarm }),
    ...(routedClients && { routedClients }),
    ...(deny && { deny }),
    ...(allow && { allow }),
    ...(allowMetadata && { allowMetadata }),
    ...(advertise && { advertise }),
    ...(Object.keys(labels).length > 0 && { labels }),
    ...(mtu !== undefined && { mtu: wholeNumber("--mtu", mtu, 1, 65_535) }),
  };
}

/** @throws CLI_USAGE */
function poolSpecs(action: string, { pool = [], blockPrefix = [] }: PoolOptions): NetworkSpec["pools"] {
  if (blockPrefix.length > 0 && blockPrefix.length !== pool.length) {
    throw new FabricError(
      "CLI_USAGE",
      `${action}: ${count(pool.length, "pool")} and ${count(blockPrefix.length, "block prefix")}; give one --block-prefix per pool, or none`,
    );
  }
  return pool.map((cidr, i) => {
    const length = blockPrefix[i];
    return length === undefined
      ? { cidr }
      : { cidr, blockPrefix: wholeNumber("--block-prefix", length, 0, 128) };
  });
}
