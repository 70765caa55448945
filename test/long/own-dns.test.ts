/** Containers with their own `dns`, beside one on another host. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Background } from "../lab/command.ts";
import { DockerFabric } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";
import { OutsideNames, outsideDns, outsideServer } from "../lab/outside-names.ts";

const lab = new DockerFabric(2, ["--dns=169.254.1.1", "--dns-search=."]);
const h1 = lab.host(0);
const h2 = lab.host(1);
const engine = lab.engine(h1);
const polling = { interval: 300 };
const [api] = outsideServer(1);
let outside: OutsideNames;
let agent: Background;
let db: string;

const row = () => lab.fabric.component(h1, "docker differences");
const addressIn = (nslookup: string) => /Name:.*\nAddress: (\S+)/.exec(nslookup)?.[1];
const lookUp = (container: string, name: string, ...server: readonly string[]) =>
  addressIn(engine.tryDocker("exec", container, "/bin/nslookup", "-type=a", `${name}.`, ...server).stdout);
const nft = (container: string, command: string) =>
  h1.run([
    "nsenter",
    "--net",
    `--target=${engine.docker("inspect", "-f", "{{.State.Pid}}", container)}`,
    "nft",
    command,
  ]);
const hasTable = (container: string) => nft(container, "list tables").includes("heddle_own_dns");

beforeAll(async () => {
  [outside] = await Promise.all([OutsideNames.start(lab.lab), lab.fabric.startServer()]);
  [agent] = await Promise.all([lab.startAgent(h1), lab.startAgent(h2)]);
  await Promise.all(lab.hosts.map((host) => lab.engine(host).start()));
  for (const host of lab.hosts) lab.engine(host).loadImage();
  lab.createNetwork("shop", "--subnet", "10.50.0.0/16", "-o", "heddle.network=shop");
  db = lab.run(h2, "shop", "db").ipv4;
});

afterAll(() => lab.dispose());

test("another container is diverted only during its start", async () => {
  lab.run(h1, "shop", "usual");
  await expect.poll(() => lookUp("usual", "db"), polling).toBe(db);
  await expect.poll(() => hasTable("usual"), polling).toBe(false);
});

test("a container finds another host's container, and its server gets only the other names", async () => {
  lab.run(h1, "shop", "app", "--dns", outsideDns);
  await expect.poll(() => lookUp("app", "db"), polling).toBe(db);
  const before = outside.asked.length;
  expect(lookUp("app", "db.shop")).toBe(db);
  expect(lookUp("app", "db.service.consul")).toBeUndefined();
  expect(lookUp("app", "api.example.org")).toBe(api);
  await expect.poll(() => outside.asked.slice(before)).toEqual(["db.service.consul", "api.example.org"]);
  expect(row()).toBeUndefined();
});

test("the very first query of a starting container gets its answer", () => {
  const first = (name: string, option: string, ...server: readonly string[]) =>
    addressIn(
      engine.tryDocker(
        "run",
        "--rm",
        "--network=shop",
        option,
        image,
        "/bin/nslookup",
        "-type=a",
        name,
        ...server,
      ).stdout,
    );
  for (let count = 0; count < 3; count++) expect(first("db.", `--dns=${outsideDns}`)).toBe(db);
  expect(first("db.", "--dns-opt=ndots:2")).toBe(db);
  expect(first("api.example.org.", `--dns=${outsideDns}`)).toBe(api);
  // A server that is not the container's own keeps its own answers.
  expect(first("api.example.org.", "--dns=169.254.1.1", outsideDns)).toBe(api);
  expect(first("db.", "--dns=169.254.1.1", outsideDns)).toBeUndefined();
});

test("a query that the agent passes on does not leave the container's network", async () => {
  lab.docker(
    h1,
    "network",
    "create",
    "-d",
    "heddle",
    "--ipam-driver",
    "heddle",
    "--subnet",
    "10.51.0.0/16",
    "other",
  );
  const { ipv4: server } = lab.run(h1, "other", "server");
  const pid = engine.docker("inspect", "-f", "{{.State.Pid}}", "server");
  const flags = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--address=/private.test/192.0.2.7"];
  h1.start(["nsenter", `--target=${pid}`, "--net", "dnsmasq", ...flags]);
  lab.run(h1, "other", "member", "--dns", server);
  lab.run(h1, "shop", "foreign", "--dns", server);
  await expect.poll(() => lookUp("member", "private.test"), polling).toBe("192.0.2.7");
  await expect.poll(() => lookUp("foreign", "db"), polling).toBe(db);
  expect(lookUp("foreign", "private.test")).toBeUndefined();
  expect(lookUp("member", "db")).toBeUndefined();
});

test("a container whose server is on loopback finds them too", () => {
  lab.run(h1, "shop", "selfish", "--dns", "127.0.0.1");
  expect(lookUp("selfish", "db")).toBe(db);
  expect(row()).toBeUndefined();
});

test("a container in one of Docker's bridges hides that of another host", async () => {
  engine.docker("network", "create", "local");
  engine.docker("network", "connect", "local", "selfish");
  engine.docker(
    "run",
    "-d",
    "--name=near",
    "--network=local",
    "--network-alias=db",
    image,
    "/bin/sleep",
    "600",
  );
  await expect.poll(() => lookUp("selfish", "db"), polling).toBe(lab.inspect(h1, "local", "near").ipv4);
  engine.docker("rm", "-f", "near");
  await expect.poll(() => lookUp("selfish", "db"), polling).toBe(db);
});

test("the names return after the table is deleted", async () => {
  nft("app", "delete table inet heddle_own_dns");
  await expect.poll(() => lookUp("app", "db"), polling).toBe(db);
});

test("a container keeps its own server while the agent is dead, and all names return with the agent", async () => {
  await agent.killHard();
  await expect.poll(() => lookUp("app", "api.example.org"), polling).toBe(api);
  agent = await lab.startAgent(h1);
  await expect.poll(() => lookUp("app", "db"), polling).toBe(db);
});

test("a container has its own server from the moment that the agent stops", async () => {
  await agent.stop();
  const pid = engine.docker("inspect", "-f", "{{.State.Pid}}", "app");
  const dig = ["dig", "+short", "+tries=1", "@127.0.0.11", "api.example.org"];
  expect(h1.run(["nsenter", "--net", `--target=${pid}`, ...dig]).trim()).toBe(api);
  // The removal of a container needs the driver.
  agent = await lab.startAgent(h1);
});
