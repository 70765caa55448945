/** Two tenants that run the same application, for the tests of container runtimes. */
import { expect } from "vitest";
import { anonymousTokenId } from "../../registry/index.ts";
import type { Host } from "./host.ts";

export const twins = [
  { tenant: "physics", pool: "10.61.0.0/16", other: "genomics" },
  { tenant: "genomics", pool: "10.62.0.0/16", other: "physics" },
] as const;

/** Opens the catalog to the anonymous token, which must still see nothing of a tenant. */
export function letEverybodyReadNames(host: Host, token: string): void {
  const rights = JSON.stringify({ TemplatedPolicies: [{ TemplateName: "builtin/dns" }] });
  const url = `http://127.0.0.1:8500/v1/acl/token/${anonymousTokenId}`;
  host.run(["curl", "-sS", "--fail-with-body", "-XPUT", "--oauth2-bearer", token, "-d", rights, url]);
}

export interface TwinClient {
  readonly tenant: string;
  readonly other: string;
  /** Runs a script in a container of the tenant, and returns its output. */
  readonly sh: (script: string) => string;
  /** The addresses of each tenant's container `db`, which is the service `db` and answers with the tenant's name. */
  readonly addresses: Readonly<Record<string, string>>;
  /** Further names of the tenant's own `db`. */
  readonly names?: readonly string[];
}

/** Expects that the client finds its own `db` by every kind of name, and neither resolves nor reaches the other one. */
export async function expectOnlyOwn({ tenant, other, sh, addresses, names = [] }: TwinClient): Promise<void> {
  const fullNames = (owner: string) => [
    `db.${owner}`,
    `db.${owner}.docker.heddle`,
    `db.${owner}.docker.consul`,
    `${owner}-db.service.consul`,
  ];
  const pages = (targets: readonly string[]) => {
    const get = (to: string) =>
      `echo "${to} $(/bin/busybox timeout 2 /bin/busybox wget -qO- http://${to}/ 2>/dev/null)" &`;
    return sh(`${targets.map(get).join(" ")} wait`)
      .split("\n")
      .map((line) => line.trim())
      .toSorted();
  };
  const lookUp = (type: string, name: string) =>
    sh(`/bin/busybox nslookup -type=${type} ${name} 169.254.1.1 2>&1 || true`);
  const reverse = (owner: string, type = "ptr") =>
    lookUp(type, `${addresses[owner]?.split(".").toReversed().join(".")}.in-addr.arpa.`);

  const own = ["db", "db.service.consul", "main.db.service.consul", ...fullNames(tenant), ...names];
  await expect
    .poll(() => pages(own), { interval: 500 })
    .toEqual(own.map((name) => `${name} ${tenant}`).toSorted());
  expect(lookUp("a", "db.service.consul.").match(/\b10(\.\d+){3}/g)).toEqual([addresses[tenant]]);
  expect(lookUp("srv", "_db._tcp.service.consul.").match(/service = \d+ \d+ 80 /g)).toHaveLength(1);
  expect(reverse(tenant)).toMatch(new RegExp(`name = .*db.*\\.${tenant}`));
  expect(reverse(tenant, "txt")).toContain("node=");

  const foreign = [...fullNames(other).slice(1), `${other}-db.virtual.consul`];
  const answers = sh(
    `for name in ${foreign.join(" ")}; do /bin/busybox nslookup -type=a $name. 169.254.1.1 2>&1 || true; done`,
  );
  expect(answers.match(/NXDOMAIN/g), answers).toHaveLength(foreign.length);
  expect(reverse(other)).not.toContain("name =");
  expect(reverse(other, "txt")).toContain("NXDOMAIN");
  const targets = [addresses[other] ?? "", `db.${other}`];
  expect(pages(targets)).toEqual(targets.toSorted());
}
