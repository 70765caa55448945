/** `heddle network create | update | ls | rm`. */

import { FabricError } from "../../base/errors/index.ts";
import { poolWarnings } from "../../daemon/index.ts";
import type { NetworkSpec } from "../../ipam/index.ts";
import { type BackendName, backendOf } from "../../overlay/index.ts";
import { isLabelKey, type Labels } from "../../policy/index.ts";
import { connect } from "../connection.ts";
import { keyValues } from "../key-values.ts";
import { type RemoteOptions, wholeNumber } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

interface CreateOptions extends RemoteOptions {
  readonly pool: readonly string[];
  readonly backend?: BackendName;
  readonly blockPrefix?: readonly string[];
  readonly mtu?: string;
  readonly masquerade: boolean;
  readonly policy: "isolated" | "open" | "internal";
  readonly advertise?: boolean;
  readonly encrypt?: boolean;
  readonly label?: readonly string[];
}

export async function create(name: string, options: CreateOptions): Promise<void> {
  const warnings = options.http === undefined ? poolWarnings(options.pool) : [];
  const network = await connect(options).createNetwork(specOf(name, options));
  for (const warning of warnings) process.stderr.write(`heddle: ${warning}\n`);
  print(
    options,
    network,
    () =>
      `created network ${network.name}: ${network.pools.map(({ cidr, blockPrefix }) => `${cidr} in blocks of /${blockPrefix}`).join(", ")}`,
  );
}

interface UpdateOptions extends RemoteOptions {
  readonly label?: readonly string[];
  readonly removeLabel?: readonly string[];
}

export async function update(name: string, options: UpdateOptions): Promise<void> {
  const { label = [], removeLabel = [] } = options;
  const fail = (why: string) =>
    new FabricError("CLI_USAGE", `update network ${JSON.stringify(name)}: ${why}`);
  if (label.length + removeLabel.length === 0)
    throw fail("nothing to change; give --label or --remove-label");
  const added = keyValues("--label", label);
  for (const key of removeLabel) {
    if (!isLabelKey(key))
      throw fail(`${JSON.stringify(key)} is not a label name; give --remove-label the name alone`);
    if (Object.hasOwn(added, key)) throw fail(`label ${key} is both set and removed; omit one`);
  }
  const removed = Object.fromEntries(removeLabel.map((key) => [key, null]));
  const network = await connect(options).labelNetwork(name, { ...added, ...removed });
  print(options, network, () => `updated network ${name}: ${showLabels(network.labels) ?? "no labels"}`);
}

function showLabels(labels: Labels = {}): string | undefined {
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
      ["NAME", "POOLS", "BLOCKS", "BACKEND", "MTU", "MASQUERADE", "POLICY", "ADVERTISED", "LABELS"],
      networks.map(({ name, pools, backend, mtu, masquerade, policy, advertise, labels }) => [
        name,
        pools.map(({ cidr }) => cidr).join(" "),
        pools.map(({ blockPrefix }) => `/${blockPrefix}`).join(" "),
        backend,
        mtu,
        masquerade ? "yes" : "no",
        policy,
        advertise || backendOf({ backend })?.usesBgp ? "yes" : "no",
        showLabels(labels),
      ]),
    ),
  );
}

interface RemoveOptions extends RemoteOptions {
  readonly force?: boolean;
}

export async function remove(name: string, options: RemoveOptions): Promise<void> {
  await connect(options).deleteNetwork(name, { force: options.force ?? false });
  print(options, { removed: name }, () => `deleted network ${name}`);
}

function specOf(
  name: string,
  { pool, backend, blockPrefix = [], mtu, masquerade, policy, advertise, encrypt, label }: CreateOptions,
): NetworkSpec {
  if (encrypt && backend !== undefined && backend !== "auto" && backend !== "wireguard") {
    throw new FabricError(
      "CLI_USAGE",
      `create network ${JSON.stringify(name)}: backend ${backend} does not encrypt; omit --backend or --encrypt`,
    );
  }
  if (blockPrefix.length > 0 && blockPrefix.length !== pool.length) {
    throw new FabricError(
      "CLI_USAGE",
      `create network ${JSON.stringify(name)}: ${pool.length} pools and ${blockPrefix.length} block prefixes; give one --block-prefix per pool, or none`,
    );
  }
  const pools = pool.map((cidr, i) => {
    const length = blockPrefix[i];
    return length === undefined
      ? { cidr }
      : { cidr, blockPrefix: wholeNumber("--block-prefix", length, 0, 128) };
  });
  return {
    name,
    pools,
    ...(backend && { backend }),
    ...(encrypt && { backend: "wireguard" }),
    masquerade,
    policy,
    ...(advertise && { advertise }),
    ...(label && { labels: keyValues("--label", label) }),
    ...(mtu !== undefined && { mtu: wholeNumber("--mtu", mtu, 1, 65_535) }),
  };
}
