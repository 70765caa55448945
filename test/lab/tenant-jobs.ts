/** A real Nomad on one node of a production fabric, which runs the jobs of tenants with Nomad's default settings. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "./command.ts";
import type { Host } from "./host.ts";
import { type Allocation, Nomad, nomadExamples } from "./nomad.ts";
import type { ProductionCluster } from "./production-fabric.ts";

/** Its service has neither the tenant's prefix nor an `address_mode`, so Nomad sends the node's address and a published port. */
const jobOf = (tenant: string, list: string) => `
job "cache" {
  namespace = "${tenant}"
  group "main" {
    network {
      mode = "cni/${list}"
      port "http" { to = 8080 }
    }
    service {
      name = "cache"
      port = "http"
    }
    task "idle" {
      driver = "raw_exec"
      config {
        command = "sleep"
        args    = ["3600"]
      }
    }
  }
}`;

export class TenantJobs {
  readonly #cluster: ProductionCluster;
  readonly #server: Nomad;
  readonly #stopped = new Set<string>();

  static async open(cluster: ProductionCluster, host: Host, program: string, tenants: readonly string[]) {
    const { fabric } = cluster;
    fabric.ask(
      host,
      "acl",
      "policy",
      "create",
      "--name",
      "nomad",
      "--rules",
      `@${nomadExamples}/nomad-agents.hcl`,
    );
    const { SecretID: token } = fabric.ask(host, "acl", "token", "create", "--policy", "nomad") as {
      SecretID: string;
    };
    const server = new Nomad(host, { program, role: "server", token });
    const { list } = cluster.cni(host);
    // Nomad reads its networks at its start, before these tenants exist. A successor needs a list of its own.
    for (const network of tenants)
      for (const name of [network, `${network}-successor`]) {
        const plugins = [{ ...list.plugins[0], network }];
        writeFileSync(join(host.confDir, `${name}.conflist`), JSON.stringify({ ...list, name, plugins }));
      }
    const keys = `http://${host.address}:4646/.well-known/jwks.json`;
    await waitFor("Nomad's signing key", () => host.run(["curl", "-sSf", keys]).includes('"kid"'));
    new Nomad(host, { program, role: "client", token });
    await server.run(["setup", "consul", "-y", "-jwks-url", keys], { CONSUL_HTTP_TOKEN: fabric.adminToken });
    await waitFor("Nomad's client", () => server.get<{ Status: string }[]>("nodes")[0]?.Status === "ready");
    // The first run of a check comes at a random time of its interval, and callers compare the catalog from here on.
    await waitFor("Nomad's own checks", async () => {
      const { body } = await cluster.http(host, "GET", "/v1/health/state/any");
      const checks = JSON.parse(body) as { ServiceName: string; Status: string }[];
      const passing = checks.filter(
        ({ ServiceName, Status }) => /^nomad/.test(ServiceName) && Status === "passing",
      );
      // Three of the server, and one of the client.
      return passing.length === 4;
    });
    return new TenantJobs(cluster, server);
  }

  private constructor(cluster: ProductionCluster, server: Nomad) {
    this.#cluster = cluster;
    this.#server = server;
  }

  /** Runs the job, with the role of the guide, which ends with its tenant. Returns the address of its allocation. */
  async run(tenant: string): Promise<string> {
    const server = this.#server;
    const role = ["--name", `nomad-${tenant}-tasks`, "--templated-policy", `builtin/tenant:${tenant}`];
    this.#cluster.fabric.ask(server.host, "acl", "role", "create", ...role);
    server.request("PUT", `namespace/${tenant}`, { Name: tenant });
    await server.submit(jobOf(tenant, this.#stopped.has(tenant) ? `${tenant}-successor` : tenant));
    const [{ NetworkStatus }] = (await server.running(tenant, "cache", 1)) as [Allocation];
    return NetworkStatus.Address;
  }

  stop(tenant: string): void {
    this.#stopped.add(tenant);
    this.#server.request("DELETE", `job/cache?namespace=${tenant}`);
  }
}
