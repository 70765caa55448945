/** `heddle tenant add | ls | show | update | rm`. */

import { setTimeout as sleep } from "node:timers/promises";
import { quotaAmount } from "../../api/answers/index.ts";
import type { ApiClient } from "../../api/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { quotaNames, tenantQuotas } from "../../base/tenancy/index.ts";
import { count, parseQuantity, shellWord, someOf } from "../../base/text/index.ts";
import type { Holdings, NewTenant, QuotaChanges, Tenant } from "../../features/index.ts";
import { type ConfirmFlags, confirm } from "../confirm.ts";
import { connect } from "../connection.ts";
import { awaitDockerNetworks, warnOfDockersPools } from "../docker-networks.ts";
import { assertPoolsUnused } from "../host-pools.ts";
import { keyValues } from "../key-values.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

const path = "/v1/heddle/tenants";
const pathOf = (name: string) => `${path}/${encodeURIComponent(name)}`;
/** Together they outlast the quarantine of an address, which is 30 s. */
const removalAttemptsMax = 20;
const removalPauseMs = 3000;

interface AddOptions extends RemoteOptions {
  readonly pool?: readonly string[];
  readonly ipv6?: boolean;
  readonly docker?: boolean;
  readonly swarm?: boolean;
  readonly encrypt?: boolean;
  readonly deny?: readonly string[];
  readonly allow?: readonly string[];
  readonly allowMetadata?: boolean;
  readonly quota?: readonly string[];
  readonly adopt?: boolean;
  readonly force?: boolean;
}

export async function add(name: string, options: AddOptions): Promise<void> {
  const { pool = [], ipv6, docker = false, swarm = false, encrypt, deny, allowMetadata, adopt } = options;
  await assertPoolsUnused(`add tenant ${JSON.stringify(name)}`, pool, options);
  const tenant = await connect(options).json<NewTenant>("POST", path, {
    name,
    network: {
      ...(pool.length > 0 && { pools: pool.map((cidr) => ({ cidr })) }),
      ...(ipv6 && { ipv6 }),
      ...(docker && { docker }),
      ...(swarm && { swarm }),
      ...(encrypt && { backend: "wireguard" }),
      ...(deny && { deny }),
      ...(options.allow && { allow: options.allow }),
      ...(allowMetadata && { allowMetadata }),
    },
    quotas: Object.fromEntries(Object.entries(readQuotas(options.quota)).filter(([, max]) => max !== null)),
    ...(adopt && { adopt }),
  });
  const isInDocker = docker || swarm;
  if (isInDocker) warnOfDockersPools(tenant.networks.flatMap(({ pools }) => pools));
  if (isInDocker) await awaitDockerNetworks(options);
  print(options, tenant, () => instructions(tenant, isInDocker));
}

function instructions({ name, networks, token, httpsPort }: NewTenant, isInDocker: boolean): string {
  const pools = networks.find((network) => network.name === name)?.pools ?? [];
  const forDocker = isInDocker
    ? ""
    : `\nIf the team uses Docker, run \`heddle network update ${shellWord(name)} --docker\` first.`;
  const api = httpsPort
    ? `Containers reach the API at https://NODE:${httpsPort}.`
    : "Programs on the nodes reach the API at 127.0.0.1:8500. For containers, set `https: 0.0.0.0:8501` on the nodes.";
  return `created tenant ${name} with network ${name}: ${pools.join(", ")}${forDocker}

Give the team the following text. Keep the token secret.

Your token manages the keys below ${name}/, and the services, queries, events, sets and peers
whose names begin with ${name}-. ${api}

  export HEDDLE_TOKEN=${token.secret}    # CONSUL_HTTP_TOKEN for Consul's clients
  export HEDDLE_HTTP=http://127.0.0.1:8500
  heddle tenant show ${name}

Keep this token in a safe place, and give each person and program one that you can revoke.

  heddle tenant token create --description laptop   # also with --read-only and --ttl 8h

Add this to each Compose file. Begin each project's name with ${name}-, so that it differs from those of other teams.

  name: ${name}-app
  networks:
    default:
      name: ${name}
      external: true

With Swarm, leave out the first of these lines, and begin the stack's name with ${name}-.

With podman, container names are unique per host, so begin them with ${name}-, and give the short name as an alias.

  podman run --network ${name} --name ${name}-db --network-alias db IMAGE

With Nomad, give the group's network the mode "cni/${name}", and call each service ${name}-NAME.
Your containers find it as NAME.service.consul.`;
}

export async function list(options: RemoteOptions): Promise<void> {
  const tenants = await connect(options).json<readonly Tenant[]>("GET", path);
  print(options, tenants, () =>
    table(
      ["NAME", "NETWORKS", "CONTAINERS", "INSTANCES", "KEYS", "PROBLEMS"],
      tenants.map(({ name, networks, quotas, problems }) => [
        name,
        networks.map((network) => network.name).join(" "),
        networks.reduce((sum, { containers }) => sum + containers, 0),
        quotas.services.used,
        quotaAmount("keyBytes", quotas.keyBytes.used),
        problems.length,
      ]),
    ),
  );
}

export async function show(name: string, options: RemoteOptions): Promise<void> {
  const tenant = await connect(options).json<Tenant>("GET", pathOf(name));
  print(options, tenant, () => describe(tenant));
}

export async function update(
  name: string,
  options: RemoteOptions & { readonly quota: readonly string[] },
): Promise<void> {
  const quotas = readQuotas(options.quota);
  const tenant = await connect(options).json<Tenant>("PUT", pathOf(name), { quotas });
  print(options, tenant, () => describe(tenant));
}

function describe({ name, networks, machines, tokens, quotas, problems }: Tenant): string {
  return [
    `tenant ${name}: ${count(tokens, "token")}, ${problems.length === 0 ? "no problems" : count(problems.length, "problem")}`,
    ...problems.map(({ summary, fix }) => `  ${printable(summary)}\n    fix: ${printable(fix)}`),
    "",
    table(
      ["NETWORK", "POOLS", "CONTAINERS"],
      networks.map((network) => [network.name, network.pools.join(" "), network.containers]),
    ),
    ...(machines.length > 0
      ? [
          "",
          table(
            ["MACHINE", "ALIVE"],
            machines.map((each) => [each.name, each.alive ? "yes" : "no"]),
          ),
        ]
      : []),
    "",
    table(
      ["QUOTA", "USED", "MAXIMUM", "COUNTS"],
      quotaNames.map((quota) => [
        tenantQuotas[quota].flag,
        quotaAmount(quota, quotas[quota].used),
        quotaAmount(quota, quotas[quota].max),
        tenantQuotas[quota].title,
      ]),
    ),
  ].join("\n");
}

/** @throws CLI_USAGE */
function readQuotas(texts: readonly string[] | undefined): QuotaChanges {
  const quotas = Object.entries(keyValues("--quota", texts)).map(([flag, text]) => {
    const fail = (why: string) => new FabricError("CLI_USAGE", `read --quota ${flag}=${text}: ${why}`);
    const quota = quotaNames.find((each) => tenantQuotas[each].flag === flag);
    if (!quota)
      throw fail(
        `there is no such quota; use ${quotaNames.map((each) => tenantQuotas[each].flag).join(", ")}`,
      );
    if (text === "default") return [quota, null];
    const max = parseQuantity(text, quota === "keyBytes" ? "size" : "count");
    if (max !== undefined) return [quota, max];
    throw fail(`give ${quota === "keyBytes" ? "a size such as 64MiB" : "a whole number"}, or \`default\``);
  });
  return Object.fromEntries(quotas);
}

export async function remove(name: string, options: RemoteOptions & ConfirmFlags): Promise<void> {
  const client = connect(options);
  const holdings = await client.json<Holdings>("DELETE", `${pathOf(name)}?dry-run`);
  const listed = holdings
    .map(({ kind, count: n, names }) => `\n  ${count(n, kind)}: ${printable(someOf(names, 5, n))}`)
    .join("");
  const owns = `tenant ${name} owns${listed === "" ? " nothing" : `:${listed}`}`;
  const refusals = holdings.flatMap(({ refusal }) => refusal ?? []);
  const blocked = refusals.map((refusal) => `\nIt cannot be removed yet: ${printable(refusal)}`).join("");
  const action = `remove tenant ${name}`;
  if (refusals.length > 0 && !options.dryRun)
    throw new FabricError("TENANT_IN_USE", `${action}: ${refusals[0]}`);
  if (
    !(await confirm(options, { action, text: owns + blocked, facts: holdings, needsYes: true, word: name }))
  )
    return;
  await removeAfterQuarantine(client, name);
  const onHosts = "If you have created Docker networks for it by hand, remove them on each host.";
  print(
    options,
    holdings,
    () => `removed tenant ${name}${options.yes && listed ? `, with:${listed}` : ""}\n${onHosts}`,
  );
}

async function removeAfterQuarantine(client: ApiClient, name: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await client.send("DELETE", pathOf(name));
      return;
    } catch (error) {
      if (!isFabricError(error, "IPAM_NETWORK_IN_USE") || attempt === removalAttemptsMax) throw error;
      if (attempt === 1)
        process.stderr.write(
          "heddle: waiting until the addresses of its last containers leave the quarantine\n",
        );
      await sleep(removalPauseMs);
    }
  }
}
