/** A fabric without ACLs: every client of the HTTP port has the keys and the services, and only root changes the network. */
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 } });
});
afterAll(() => cluster?.dispose());

test.each(["h1", "h2"])(
  "the port of %s serves keys and services, and only its socket changes the network",
  (name) => {
    const host = cluster.host(name);
    const status = (method: string, path: string, ...more: readonly string[]) =>
      host.run([
        "curl",
        "-so/dev/null",
        "-w%{http_code}",
        `-X${method}`,
        ...more,
        `127.0.0.1:8500/v1/${path}`,
      ]);
    expect(status("PUT", "kv/greeting", "-dhello")).toBe("200");
    expect(status("PUT", "agent/service/register", '-d{"Name":"web","Port":80}')).toBe("200");
    expect([status("GET", "heddle/networks"), status("GET", "snapshot")]).toEqual(["200", "403"]);

    host.run(host.heddle("network", "create", "spare"));
    const file = join(host.dataDir, "saved");
    host.run([
      "curl",
      "-sf",
      "-o",
      file,
      "--unix-socket",
      join(host.runDir, "api.sock"),
      "127.0.0.1:8500/v1/snapshot",
    ]);
    for (const header of ["Accept: */*", "X-Heddle-From-Node: true", "X-Forwarded-For;"]) {
      expect(status("DELETE", "heddle/networks/spare", "-H", header), header).toBe("403");
      expect(status("PUT", "snapshot", "-H", header, "--data-binary", `@${file}`), header).toBe("403");
    }
    const create = ["network", "create", `of-${name}`];
    const { stderr } = host.tryRun(host.heddle(...create, "--http", "http://127.0.0.1:8500"));
    expect(stderr).toContain("run `heddle` as root without --http");
    host.run(host.heddle(...create));
    expect(status("DELETE", "heddle/networks/spare", "--unix-socket", join(host.runDir, "api.sock"))).toBe(
      "204",
    );
  },
);
