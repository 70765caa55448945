/** `heddle acl`. */
import type { Command } from "commander";
import { asksFirst, define, remote } from "./options.ts";

export function defineAcl(program: Command): void {
  const acl = define(
    program,
    "acl",
    "manage ACL tokens, policies and roles (`heddle token` manages join tokens)",
    "heddle acl bootstrap",
    "heddle acl policy create --name web --rules @web.hcl",
    "heddle acl token create --policy web",
  );
  remote(
    define(
      acl,
      "bootstrap",
      "create the first ACL token, which has all rights; this works only once, and only for root",
      "heddle acl bootstrap",
    ),
  )
    .argument("[secret]", "UUID to use as the secret, @FILE or - for standard input (default: a new one)")
    .action(async (secret, options) => (await import("../commands/acl-token.ts")).bootstrap(secret, options));
  defineTokens(acl);
  definePolicies(acl);
  defineRoles(acl);
}

function defineTokens(acl: Command): void {
  const token = define(acl, "token", "manage ACL tokens", "heddle acl token create --policy web");
  const load = () => import("../commands/acl-token.ts");
  grants(
    define(
      token,
      "create",
      "create a token",
      "heddle acl token create --policy web",
      "heddle acl token create --for traefik",
      "heddle acl token create --role deploy --ttl 8h",
      "heddle acl token create --service-identity web --description 'web servers'",
    ),
  )
    .option(
      "--for <program>",
      "allow only the reads of dns, traefik, prometheus, consul-template or consul-template:KEY-PREFIX, and print only the secret",
    )
    .option("--accessor <uuid>", "accessor ID, the public name of the token (default: a new one)")
    .option("--secret <uuid>", "secret that clients send (default: a new one)")
    .option("--role <name...>", "names of roles")
    .option("--ttl <duration>", "time until the token expires, for example 8h (default: never)")
    .option(
      "--local",
      "set the token's field Local, as in Consul; every token is valid only in its own datacenter",
    )
    .action(async (options) => (await load()).create(options));
  changedGrants(
    define(
      token,
      "update",
      "change a token; each option replaces its whole list or value, and the rest stays",
      "heddle acl token update ID --policy web --policy db",
    ),
  )
    .option("--role <name...>", "names of roles")
    .option("--no-role", "remove all roles")
    .argument("<accessor>", "accessor ID of the token, as listed by `heddle acl token ls`")
    .action(async (id, options) => (await load()).update(id, options));
  remote(define(token, "ls", "list tokens", "heddle acl token ls", "heddle acl token ls --role deploy"))
    .option("--policy <name>", "only tokens that have this ACL policy themselves, not through a role")
    .option("--role <name>", "only tokens with this role")
    .option("--service-identity <name>", "only tokens with this service identity")
    .option("--auth-method <name>", "only tokens that were created by a login with this auth method")
    .action(async (options) => (await load()).list(options));
  remote(
    define(
      token,
      "show",
      "show a token, by default the one that this command uses",
      "heddle acl token show",
      "heddle acl token show ID",
    ),
  )
    .argument("[accessor]", "accessor ID of the token, as listed by `heddle acl token ls`")
    .action(async (id, options) => (await load()).show(id, options));
  asksFirst(remote(define(token, "rm", "delete a token", "heddle acl token rm ID")))
    .argument("<accessor>", "accessor ID of the token, as listed by `heddle acl token ls`")
    .action(async (id, options) => (await load()).remove(id, options));
}

function grants(command: Command): Command {
  return remote(command)
    .option("--description <text>", "description for operators")
    .option("--policy <name...>", "names of ACL policies")
    .option(
      "--service-identity <name...>",
      "allow registering these services and discovering all others; NAME or NAME:DATACENTER",
    )
    .option(
      "--node-identity <name...>",
      "allow registering these nodes and discovering services; NAME:DATACENTER",
    )
    .option("--templated-policy <template...>", "built-in rules, such as builtin/dns or builtin/service:web");
}

function changedGrants(command: Command): Command {
  return grants(command)
    .option("--no-policy", "remove all policies")
    .option("--no-service-identity", "remove all service identities")
    .option("--no-node-identity", "remove all node identities")
    .option("--no-templated-policy", "remove all templated policies");
}

function defineRoles(acl: Command): void {
  const example = "heddle acl role create --name deploy --policy web --policy db";
  const role = define(acl, "role", "manage ACL roles, which are named sets of policies", example);
  const load = () => import("../commands/acl-role.ts");
  grants(define(role, "create", "create a role", example))
    .requiredOption("--name <name>", "name of the role")
    .action(async (options) => (await load()).create(options));
  changedGrants(
    define(
      role,
      "update",
      "change a role; each option replaces its whole list or value, and the rest stays",
      "heddle acl role update deploy --policy web",
    ),
  )
    .argument("<role>", "name or ID")
    .option("--name <name>", "new name")
    .action(async (name, options) => (await load()).update(name, options));
  remote(define(role, "ls", "list roles", "heddle acl role ls")).action(async (options) =>
    (await load()).list(options),
  );
  remote(define(role, "show", "show a role", "heddle acl role show deploy"))
    .argument("<role>", "name or ID")
    .action(async (name, options) => (await load()).show(name, options));
  remote(
    define(
      role,
      "rm",
      "delete a role; tokens with this role lose the rights that it gave them",
      "heddle acl role rm deploy",
    ),
  )
    .argument("<role>", "name or ID")
    .action(async (name, options) => (await load()).remove(name, options));
}

function definePolicies(acl: Command): void {
  const policy = define(
    acl,
    "policy",
    "manage ACL policies, which grant access to the API (`heddle policy` manages network policies)",
    "heddle acl policy create --name web --rules @web.hcl",
  );
  const load = () => import("../commands/acl-policy.ts");
  policyContent(
    define(
      policy,
      "create",
      "create a policy",
      "heddle acl policy create --name web --rules @web.hcl",
      `heddle acl policy create --name keys --rules 'key_prefix "" { policy = "read" }'`,
    ),
  )
    .requiredOption("--name <name>", "name of the policy")
    .action(async (options) => (await load()).create(options));
  policyContent(
    define(
      policy,
      "update",
      "change a policy; options that are not given keep their value",
      "heddle acl policy update web --rules @web.hcl",
    ),
  )
    .argument("<policy>", "name or ID")
    .option("--name <name>", "new name")
    .action(async (policyName, options) => (await load()).update(policyName, options));
  remote(define(policy, "ls", "list policies", "heddle acl policy ls")).action(async (options) =>
    (await load()).list(options),
  );
  remote(define(policy, "show", "show a policy with its rules", "heddle acl policy show web"))
    .argument("<policy>", "name or ID")
    .action(async (policyName, options) => (await load()).show(policyName, options));
  remote(define(policy, "rm", "delete a policy", "heddle acl policy rm web"))
    .argument("<policy>", "name or ID")
    .action(async (policyName, options) => (await load()).remove(policyName, options));
}

function policyContent(command: Command): Command {
  return remote(command)
    .option("--description <text>", "description for operators")
    .option("--rules <rules>", "rules in HCL or JSON, @FILE, or - for standard input")
    .option("--valid-datacenter <name...>", "datacenters in which the policy applies (default: all)");
}
