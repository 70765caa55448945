/** `heddle tenant`. */
import type { Command } from "commander";
import { quotaNames, tenantQuotas } from "../../base/tenancy/index.ts";
import {
  allowHelp,
  denyHelp,
  dockerHelp,
  forcePoolHelp,
  ipv6Help,
  metadataHelp,
  swarmHelp,
} from "./network.ts";
import { asksFirst, define, remote } from "./options.ts";

const load = () => import("../commands/tenant.ts");
const quotaHelp = `quotas, each a number or \`default\`; key-bytes also takes a size such as 64MiB: ${quotaNames
  .map((quota) => tenantQuotas[quota].flag)
  .join(", ")}`;

export function defineTenant(program: Command): void {
  const tenant = define(
    program,
    "tenant",
    "manage tenants: teams that share the fabric, and do not notice each other",
    "heddle tenant add physics",
    "heddle tenant show physics",
  );
  remote(
    define(
      tenant,
      "add",
      "create a tenant with a network and a token, and print what its team needs",
      "heddle tenant add physics --docker",
      "heddle tenant add physics --pool 10.60.0.0/16 --quota key-bytes=128MiB",
    ),
  )
    .argument("<name>", "name of the tenant: lower-case letters and digits")
    .option(
      "--pool <cidr...>",
      "address pools of its network (default: an IPv4 and an IPv6 pool that no node uses; with --docker or --swarm, only the first)",
    )
    .option("--ipv6", ipv6Help)
    .option("--docker", dockerHelp)
    .option("--swarm", swarmHelp)
    .option("--encrypt", "encrypt the traffic of its network between nodes with WireGuard")
    .option("--deny <cidr...>", denyHelp)
    .option("--allow <cidr...>", allowHelp)
    .option("--allow-metadata", metadataHelp)
    .option("--quota <name=value...>", quotaHelp)
    .option("--force", forcePoolHelp)
    .option("--adopt", "hand existing keys, services and other entries with its prefix to the tenant")
    .action(async (name, options) => (await load()).add(name, options));
  remote(define(tenant, "ls", "list the tenants", "heddle tenant ls")).action(async (options) =>
    (await load()).list(options),
  );
  remote(
    define(
      tenant,
      "show",
      "show the use, the limits and the problems of a tenant",
      "heddle tenant show physics",
    ),
  )
    .argument("<name>", "name of the tenant")
    .action(async (name, options) => (await load()).show(name, options));
  remote(
    define(
      tenant,
      "update",
      "change the quotas of a tenant",
      "heddle tenant update physics --quota services=5000",
      "heddle tenant update physics --quota services=default",
    ),
  )
    .argument("<name>", "name of the tenant")
    .requiredOption("--quota <name=value...>", quotaHelp)
    .action(async (name, options) => (await load()).update(name, options));
  asksFirst(
    remote(
      define(
        tenant,
        "rm",
        "remove a tenant with its tokens, networks, keys and everything else that it owns",
        "heddle tenant rm physics",
        "heddle tenant rm physics --dry-run",
      ),
    ),
  )
    .argument("<name>", "name of the tenant")
    .action(async (name, options) => (await load()).remove(name, options));
  defineToken(tenant);
}

function defineToken(tenant: Command): void {
  const loadToken = () => import("../commands/tenant-token.ts");
  const token = define(
    tenant,
    "token",
    "manage the tokens of a tenant, with one of its tokens or as the operator",
    "heddle tenant token create --read-only --ttl 720h",
    "heddle tenant token ls",
  );
  remote(
    define(
      token,
      "create",
      "create a token; if a tenant's token creates it, it is never stronger than that one, and ends with it",
      "heddle tenant token create --description 'CI of the shop'",
      "heddle tenant token create --read-only --ttl 8h",
      "heddle tenant token create --tenant physics",
    ),
  )
    .option("--tenant <name>", "tenant of the new token (default: that of your token)")
    .option("--description <text>", "who or what uses the token")
    .option("--read-only", "let it read everything of the tenant, and change nothing")
    .option("--ttl <duration>", "lifetime, for example 8h (default: that of your token)")
    .action(async (options) => (await loadToken()).create(options));
  remote(define(token, "ls", "list the tokens without their secrets", "heddle tenant token ls"))
    .option("--tenant <name>", "only those of this tenant")
    .action(async (options) => (await loadToken()).list(options));
  asksFirst(
    remote(
      define(
        token,
        "rm",
        "revoke a token, and all tokens that were created with it",
        "heddle tenant token rm 5f0c1a52-8f4e-4d1b-9c57-3e2a6b7d9f10",
      ),
    ),
  )
    .argument("<id>", "ID of the token, as `ls` shows it")
    .action(async (id, options) => (await loadToken()).remove(id, options));
}
