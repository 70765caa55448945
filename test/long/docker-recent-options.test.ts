/** Options that only recent engines have, on Docker 29 with Heddle as its name server. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { createNetwork, DockerFabric } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";
import { componentsOf } from "../lab/local-api.ts";

const lab = new DockerFabric(2, ["--dns=169.254.1.1", "--dns-search=.", "--live-restore"], compiledDocker);
const h1 = lab.host(0);
const h2 = lab.host(1);
const engine = lab.engine(h1);

const problems = () => componentsOf(h1).flatMap((row) => row.problems ?? []);
const lookUp = (name: string) =>
  engine.tryDocker("exec", "client", "/bin/nslookup", "-type=aaaa", name).stdout;

beforeAll(() => lab.start());
afterAll(() => lab.dispose());

test("a subnet at the unspecified address is any block of that size", () => {
  engine.docker(...createNetwork, "--subnet", "0.0.0.0/24", "--ipv6", "--subnet", "::/80", "any");
  const subnets = engine.docker(
    "network",
    "inspect",
    "-f",
    "{{range .IPAM.Config}}{{.Subnet}} {{end}}",
    "any",
  );
  expect(subnets).toMatch(/^10\.\d+\.\d+\.0\/24 fd[\da-f:]+\/80$/);
  expect(lab.pings(lab.run(h1, "any", "drawn"), "10.77.1.1")).toBe(true);
});

test("an interface gets the name that its container asks for", () => {
  lab.run(h1, "name=any,driver-opt=com.docker.network.endpoint.ifname=front", "named");
  expect(engine.docker("exec", "named", "/bin/ip", "route")).toMatch(/^default .* dev front/m);
});

test("a held port follows the gateway of its container to a bridge and back", () => {
  const isHeld = () => h1.run(["ss", "-Huap", "sport = :8120"]).includes("heddle");
  engine.docker("network", "create", "--ipv6", "--subnet", "fd61::/64", "above");
  engine.docker(
    "run",
    "-d",
    "--name",
    "held",
    "--network",
    "any",
    "-p",
    "8120:80/udp",
    image,
    "sleep",
    "999",
  );
  expect(isHeld()).toBe(true);
  engine.docker("network", "connect", "above", "held");
  expect(isHeld()).toBe(false);
  engine.docker("network", "disconnect", "above", "held");
  expect(isHeld()).toBe(true);
  engine.docker("rm", "-f", "held");
  engine.docker("network", "rm", "above");
});

test("the status reports a network without IPv4, and its fix gives the names of other hosts", async () => {
  lab.fabric.ask(h1, "network", "create", "six", "--pool", "fd50::/64", "--docker");
  const start = () => [lab.run(h2, "six", "db"), lab.run(h1, "six", "client")] as const;
  const [unnamed, client] = start();
  const ip = lab.docker(h2, "inspect", "-f", "{{.NetworkSettings.Networks.six.GlobalIPv6Address}}", "db");
  await lab.reaches(client, ip);
  expect(lookUp("db.")).not.toContain(ip);
  await expect.poll(problems).toMatchObject([
    {
      summary: expect.stringMatching(/without IPv4 .*: client$/),
      fix: expect.stringContaining("`heddle network update NAME --pool CIDR`"),
    },
  ]);
  lab.fabric.ask(h1, "network", "update", "six", "--pool", "10.50.0.0/16");
  for (const { host, name } of [unnamed, client]) lab.docker(host, "rm", "-f", name);
  // The agents replace the Docker network once it has no container.
  lab.fabric.ask(h1, "wait");
  const [db] = start();
  await expect.poll(() => lookUp("db.")).toContain(db.ipv6);
  await expect.poll(problems).toEqual([]);
});

test("after a live restore, a container needs a restart before another network can become its gateway", async () => {
  await engine.stop();
  await engine.start();
  // Docker chooses the gateway by the names of the networks.
  expect(engine.tryDocker("network", "connect", "any", "client").stderr).toMatch(/endpoint \w+ not found/);
  engine.docker("restart", "-t0", "client");
  engine.docker("network", "connect", "any", "client");
  await lab.reaches(
    { host: h1, name: "client" },
    lab.inspect(h1, "any", "drawn").ipv4,
    lab.inspect(h2, "six", "db").ipv4,
  );
});
