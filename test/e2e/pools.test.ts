/** Heddle does not claim an address range that is already in use. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { cidrOverlaps, parseCidr } from "../../base/addr/index.ts";
import { ready, run, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { startAgent } from "../lab/start.ts";

/** A client behind the hosts' router. */
const client = "10.143.70.4";
const pool = "10.143.64.0/18";

const lab = new Lab();
let h1: Host;
let h2: Host;

beforeAll(() => {
  h1 = lab.addHost("h1", 1);
  h2 = lab.addHost("h2", 2);
  run(["nsenter", `--net=${lab.path("core")}`, "ip", "address", "add", `${client}/32`, "dev", "lo"]);
});
afterAll(() => lab.dispose());

/** Starts Heddle and returns its output once it is ready. */
async function started(host: Host, ...args: readonly string[]): Promise<Readonly<Record<string, string>>> {
  const process = host.start(host.heddle(...args, "--node", host.name, "--data-dir", host.dataDir, "--json"));
  await ready(process);
  return JSON.parse(process.stdout) as Record<string, string>;
}

const pings = (host: Host) => host.tryRun(["ping", "-c1", "-W2", client]).status === 0;

describe("heddle up", () => {
  test("avoids a VPN's range, also where a policy table has its route, and reports the range that it chose", async () => {
    h1.run(["ip", "route", "add", "10.0.0.0/8", "via", "10.77.1.1", "table", "100"]);
    h1.run(["ip", "rule", "add", "to", "10.0.0.0/8", "lookup", "100", "priority", "100"]);
    const { "container addresses": pools = "" } = await started(h1, "up", "--grpc", `${h1.address}:8502`);
    expect(pools).toMatch(/^172\.\S+, fd\S+::\/64$/);
    const [ipv4 = ""] = pools.split(", ");
    expect(cidrOverlaps(parseCidr(ipv4), parseCidr("10.0.0.0/8"))).toBe(false);
    expect(pings(h1)).toBe(true);
  });

  test("refuses a pool that the host's own address is in", async () => {
    const options = ["--data-dir", `${h2.dataDir}-other`, "--run-dir", `${h2.runDir}-other`];
    const refused = h2.tryRun([...h2.heddle("up", "--default-pool", "10.77.0.0/16"), ...options]);
    expect([refused.status, refused.stderr]).toEqual([
      2,
      expect.stringContaining(`the range includes this host's address ${h2.address}`),
    ]);
  });
});

describe("a host that joins a fabric whose pool it uses a part of", () => {
  test("keeps its own connections, and says which range and what to do", async () => {
    h2.run(["ip", "route", "add", "10.143.70.0/24", "via", "10.77.2.1"]);
    h1.run(h1.heddle("network", "create", "shop", "--pool", pool, "--force"));
    const { token } = JSON.parse(h1.run(h1.heddle("token", "create", "--json"))) as { token: string };
    await startAgent(h2, { servers: [h1], token });
    const { summary, cure } = await waitFor("the range to be reported", () => {
      const { stdout } = h2.tryRun([...h2.heddle("doctor", "--json"), "--data-dir", h2.dataDir]);
      const { obstacles } = JSON.parse(stdout) as {
        readonly obstacles: readonly {
          readonly check: string;
          readonly summary: string;
          readonly cure: string;
        }[];
      };
      return obstacles.find(({ check }) => check === "address range");
    });
    expect(summary).toContain(`pool ${pool} of network "shop" overlaps the route to 10.143.70.0/24 by eth0`);
    expect(cure).toMatch(/^heddle network rm shop && heddle network create shop --pool /);
    expect(pings(h2)).toBe(true);
  });

  test("refuses to give such a pool to a network without --force", () => {
    const { stderr } = h2.tryRun(h2.heddle("network", "create", "late", "--pool", "10.143.0.0/18"));
    expect(stderr).toBe("");
    for (const command of ["network create later", "tenant add later", "network update late"]) {
      const refused = h2.tryRun(h2.heddle(...command.split(" "), "--pool", "10.77.2.0/24"));
      expect(refused).toMatchObject({
        status: 2,
        stderr: expect.stringMatching(/choose another range unless.*--force/),
      });
    }
    expect(h2.run(h2.heddle("network", "ls"))).not.toContain("10.77.2.0/24");
    h2.run(h2.heddle("network", "create", "later", "--pool", "10.77.2.0/24", "--force"));
  });
});
