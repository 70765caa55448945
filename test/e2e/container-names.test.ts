/**
 * Names inside containers, on two hosts with a real Docker Engine each. Queries go to Docker's embedded
 * resolver (127.0.0.11), which forwards unknown names to the agent at 169.254.1.1.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ask, buildStandIn, libraries } from "../compose/stand-in.ts";
import { waitFor } from "../lab/command.ts";
import { createNetwork } from "../lab/docker-fabric.ts";
import { Engine, image } from "../lab/engine.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { componentsOf } from "../lab/local-api.ts";
import { projectRoot } from "../rules/source-files.ts";

const lab = new Lab();
const h1 = lab.addHost("h1", 1);
const h2 = lab.addHost("h2", 1);
const flags = ["--dns=169.254.1.1"];
const engines = new Map([h1, h2].map((host) => [host, new Engine(host, { flags })]));
const fabric = new Fabric(h1);
/** The router runs no name server, so queries are refused immediately. */
const upstream = ["--upstream", "10.77.1.1"];

function docker(host: Host, ...args: readonly string[]): string {
  const engine = engines.get(host);
  if (!engine) throw new Error(`${host.name} has no engine`);
  return engine.docker(...args);
}

/** Addresses that a program in the container finds for the name; none when it finds nothing. */
function lookUp(host: Host, container: string, name: string, type: "a" | "aaaa" = "a"): readonly string[] {
  const engine = engines.get(host);
  const found = engine?.tryDocker("exec", container, "/bin/nslookup", `-type=${type}`, name);
  const [, answer = ""] = (found?.stdout ?? "").split(/\n\n/, 2);
  return [...answer.matchAll(/Address:\s+(\S+)/g)].map((match) => match[1] ?? "").toSorted();
}

function addressOf(host: Host, container: string, network: string, field = "IPAddress"): string {
  return docker(host, "inspect", "-f", `{{.NetworkSettings.Networks.${network}.${field}}}`, container);
}

/** Returns the prefix that runs a host program, which has a real C library, with the container's network namespace and resolver. */
function entering(host: Host, container: string): string[] {
  const facts = docker(host, "inspect", "-f", "{{.State.Pid}} {{.ResolvConfPath}}", container);
  const [pid = "", resolvConf = ""] = facts.split(" ");
  const script = `mount --bind ${resolvConf} /etc/resolv.conf; exec "$@"`;
  return ["nsenter", "-t", pid, "--net", "unshare", "--mount", "sh", "-ec", script, "sh"];
}

function inside(host: Host, container: string, ...command: readonly string[]): string {
  return host.run([...entering(host, container), ...command]);
}

function run(host: Host, name: string, network: string, ...more: readonly string[]): void {
  const options = ["--name", name, "--network", network, "--stop-timeout", "1", ...more];
  docker(host, "run", "-d", ...options, image, "/bin/sleep", "3600");
}

function differences(): string {
  return componentsOf(h1).find(({ name }) => name === "docker differences")?.summary ?? "";
}

beforeAll(async () => {
  await fabric.startServer();
  await Promise.all(
    [...engines].map(async ([host, engine]) => {
      await fabric.startAgent(
        host,
        "--docker",
        engine.socketPath,
        "--docker-plugin-dir",
        engine.pluginDir,
        ...upstream,
        "--zone",
        `rack-${host.name}`,
      );
      await engine.start();
      engine.loadImage();
    }),
  );
  for (const [name, inDocker, ...pools] of [
    ["shop", "shop", "10.8.0.0/16", "fd08::/64"],
    ["back", "back", "10.9.0.0/16"],
    ["data", "big_data", "10.10.0.0/16", "fd10::/64"],
  ] as const) {
    fabric.ask(h1, "network", "create", name, "--pool", ...pools);
    for (const host of engines.keys())
      docker(
        host,
        ...createNetwork,
        ...(pools.length > 1 ? ["--ipv6"] : []),
        ...pools.flatMap((pool) => ["--subnet", pool]),
        "--ipam-opt",
        `heddle.network=${name}`,
        inDocker,
      );
  }
  run(h1, "web1", "shop", "--network-alias", "web", "-l", "heddle.service=web", "--expose", "80");
  run(
    h2,
    "web2",
    "shop",
    "--network-alias",
    "store",
    "--network-alias",
    "web",
    "-l",
    "heddle.service=web",
    "--expose",
    "80",
  );
  run(h1, "asker", "shop");
  run(h2, "asker2", "shop");
  run(h1, "other", "back");
  await waitFor("both services", () => {
    const found = fabric.ask(h1, "dns", "web.service.consul") as { readonly answers?: readonly unknown[] };
    return JSON.stringify(found).includes(addressOf(h2, "web2", "shop")) || undefined;
  });
});

afterAll(async () => {
  await Promise.all([...engines.values()].map((engine) => engine.stop()));
  await lab.dispose();
});

describe("inside a container", () => {
  test("the name of a container of another host resolves", () => {
    expect(lookUp(h1, "asker", "web2")).toEqual([addressOf(h2, "web2", "shop")]);
    expect(lookUp(h2, "asker2", "web1")).toEqual([addressOf(h1, "web1", "shop")]);
  });

  test("so does its short id, and the name with its network", () => {
    const id = docker(h2, "inspect", "-f", "{{.Id}}", "web2").slice(0, 12);
    expect(lookUp(h1, "asker", id)).toEqual([addressOf(h2, "web2", "shop")]);
    expect(lookUp(h1, "asker", "web2.shop")).toEqual([addressOf(h2, "web2", "shop")]);
    expect(lookUp(h1, "asker", "web2.shop.docker.heddle")).toEqual([addressOf(h2, "web2", "shop")]);
  });

  test("services resolve, wherever their containers run", () => {
    const both = [addressOf(h1, "web1", "shop"), addressOf(h2, "web2", "shop")].toSorted();
    for (const [host, asker] of [
      [h1, "asker"],
      [h2, "asker2"],
      [h1, "other"],
    ] as const)
      expect(lookUp(host, asker, "web.service.consul")).toEqual(both);
  });

  test("services have an address of each family that their containers have", () => {
    const both = [
      addressOf(h1, "web1", "shop", "GlobalIPv6Address"),
      addressOf(h2, "web2", "shop", "GlobalIPv6Address"),
    ].toSorted();
    for (const [host, asker] of [
      [h1, "asker"],
      [h2, "asker2"],
    ] as const)
      expect(lookUp(host, asker, "web.service.consul", "aaaa")).toEqual(both);
  });

  test("an alias resolves on every host; a shared one gives the local container by short name, and both by full name", () => {
    const own1 = addressOf(h1, "web1", "shop");
    const own2 = addressOf(h2, "web2", "shop");
    for (const [host, asker, own] of [
      [h1, "asker", own1],
      [h2, "asker2", own2],
    ] as const) {
      expect(lookUp(host, asker, "store")).toEqual([own2]);
      expect(lookUp(host, asker, "store", "aaaa")).toEqual([
        addressOf(h2, "web2", "shop", "GlobalIPv6Address"),
      ]);
      expect(lookUp(host, asker, "web")).toEqual([own]);
      expect(lookUp(host, asker, "web.shop.docker.heddle")).toEqual([own1, own2].toSorted());
    }
  });

  test("a name of another network does not resolve without its domain", () => {
    expect(lookUp(h1, "other", "web2")).toEqual([]);
    expect(lookUp(h1, "other", "web2.shop")).toEqual([]);
  });

  test("a reverse lookup returns the container", () => {
    const address = addressOf(h2, "web2", "shop");
    const found = docker(h1, "exec", "asker", "/bin/nslookup", address);
    expect(found).toMatch(/\bweb2\.shop\.?$/m);
  });

  test("the container of another host is reached by its name", async () => {
    const serve = ["-c", "mkdir /www; echo hello > /www/index.html; exec httpd -f -p 80 -h /www"];
    docker(h2, "run", "-d", "--name", "hello", "--network", "shop", image, "/bin/sh", ...serve);
    const said = await waitFor("its answer", () =>
      inside(h1, "asker", "curl", "-sf", "--max-time", "2", "http://hello/"),
    );
    expect(said.trim()).toBe("hello");
  });

  test("a name is gone when its container is", async () => {
    docker(h2, "run", "-d", "--name", "brief", "--network", "shop", image, "/bin/sleep", "3600");
    await waitFor("the name", () => lookUp(h1, "asker", "brief").length === 1 || undefined);
    docker(h2, "rm", "-f", "brief");
    await waitFor("its end", () => lookUp(h1, "asker", "brief").length === 0 || undefined);
  });

  test("an internal network has the names of other hosts", async () => {
    fabric.ask(
      h1,
      "network",
      "create",
      "inner",
      "--pool",
      "10.11.0.0/16",
      "--policy",
      "internal",
      "--docker",
    );
    fabric.ask(h1, "wait");
    run(h1, "shut-in", "inner");
    run(h2, "vault", "inner");
    await expect.poll(() => lookUp(h1, "shut-in", "vault.")).toEqual([addressOf(h2, "vault", "inner")]);
  });

  test.each([
    ["one of Heddle's networks", "back"],
    ["one of Docker's bridges", "proxy"],
  ])(
    "a project keeps its name beside another project's container of the same host in %s",
    async (_, shared) => {
      if (shared === "proxy") docker(h1, "network", "create", shared);
      const service = (host: Host, project: string, name: string, network: string) => {
        const labels = [`project=${project}`, `service=${name}`].map(
          (each) => `--label=com.docker.compose.${each}`,
        );
        run(host, `${project}-${name}-1`, network, `--network-alias=${name}`, ...labels);
      };
      service(h1, "blog", "front", "shop");
      docker(h1, "network", "connect", shared, "blog-front-1");
      service(h2, "blog", "app", "shop");
      service(h1, "wiki", "app", shared);
      const found = () => lookUp(h1, "blog-front-1", "app.");
      await expect.poll(found).toEqual([addressOf(h2, "blog-app-1", "shop")]);
      expect(lookUp(h1, "blog-front-1", "wiki-app-1.")).toEqual([addressOf(h1, "wiki-app-1", shared)]);
      expect(differences()).not.toContain("blog-front-1");

      docker(h2, "kill", "blog-app-1");
      await expect.poll(found).toEqual([]);
      docker(h1, "rm", "-f", "blog-front-1", "wiki-app-1");
      docker(h2, "rm", "-f", "blog-app-1");
    },
  );

  test("a network is refused for options without effect, until they are removed", async () => {
    fabric.ask(h1, "network", "create", "mail", "--pool", "10.12.0.0/16");
    const start = (...options: readonly string[]) => {
      const flags = options.map((each) => `--opt=com.docker.network.${each}`);
      docker(h1, ...createNetwork, "--subnet=10.12.0.0/16", "--opt=heddle.network=mail", ...flags, "mail");
      run(h1, "postfix", "mail");
    };
    expect(() => start("host_ipv4=10.77.1.99")).toThrow(
      /cannot follow com.docker.network.host_ipv4.*empty value/,
    );
    expect(() => start("bridge.name=br-mail")).toThrow(
      /cannot follow com.docker.network.bridge.name.*without/,
    );
    start("host_ipv4=", "bridge.enable_icc=true");
    await waitFor(
      "its name",
      () => lookUp(h1, "asker", "postfix.mail.docker.heddle").length === 1 || undefined,
    );
    await expect.poll(differences).not.toContain("postfix");
  });

  test("no list of services shows the names", () => {
    const names = JSON.parse(h1.run(["curl", "-sf", "http://127.0.0.1:8500/v1/catalog/services"])) as object;
    expect(Object.keys(names)).toEqual(["consul", "web"]);
  });
});

describe("with replicas that have one name on both hosts", () => {
  const addresses = (host: Host, container = "job-1") => [
    addressOf(host, container, "big_data"),
    addressOf(host, container, "big_data", "GlobalIPv6Address"),
    addressOf(host, container, "back"),
  ];
  const dig = (...args: readonly string[]) => inside(h1, "master", "dig", "+short", ...args).trim();
  let near: readonly string[];
  let far: readonly string[];
  let farId: string;

  beforeAll(async () => {
    for (const [host, name, alias] of [
      [h1, "master", "master"],
      [h1, "job-1", "job"],
      [h2, "job-1", "job"],
    ] as const) {
      run(host, name, "big_data", "--network-alias", alias);
      docker(host, "network", "connect", "back", name);
    }
    [near, far] = [addresses(h1), addresses(h2)];
    farId = docker(h2, "inspect", "-f", "{{.Id}}", "job-1").slice(0, 12);
    await waitFor(
      "both replicas",
      () => lookUp(h1, "other", "job-1.back.docker.heddle").length === 2 || undefined,
    );
    buildStandIn(lab.directory);
  });

  test.each(libraries)(
    "each reverse name belongs to one container and leads back to it, with %s",
    async (library) => {
      // The last client is in none of their networks.
      for (const [host, client] of [
        [h1, "master"],
        [h2, "job-1"],
        [h1, "asker"],
      ] as const) {
        const program = [...entering(host, client), join(lab.directory, "stand-in", library)];
        const asked = [...near, ...far];
        const reverse = await ask(
          program,
          asked.map((ip) => `address/${ip}`),
        );
        const nameOf = (ip: string) => reverse.get(`address/${ip}`);
        const forward = await ask(
          program,
          asked.map((ip) => `name/${nameOf(ip)}`),
        );
        for (const own of [near, far])
          for (const ip of own) {
            const found = forward.get(`name/${nameOf(ip)}`)?.split(" ");
            expect(found, `${client}: ${ip} is ${nameOf(ip)}`).toContain(ip);
            expect(own).toEqual(expect.arrayContaining(found ?? []));
          }
      }
    },
  );

  test("Java accepts the name of the other host's replica, also in a URI", () => {
    const program = join(projectRoot, "test/lab/ReverseNames.java");
    const lines = inside(
      h1,
      "master",
      "java",
      "-XX:TieredStopAtLevel=1",
      "-XX:+UseSerialGC",
      program,
      ...far,
    );
    const names = ["data", "data", "back"].map((network) => `${farId}.${network}`);
    expect(lines.trim().split("\n")).toEqual(far.map((ip, at) => `${ip} ${names[at]} ${names[at]}`));
  });

  test("tasks.NAME gives the containers of all hosts", () => {
    expect(lookUp(h1, "master", "job")).toEqual([near[0]]);
    expect(lookUp(h1, "master", "tasks.job")).toEqual([near[0], far[0]].toSorted());
    expect(lookUp(h2, "job-1", "tasks.job", "aaaa")).toEqual([near[1], far[1]].toSorted());
    expect(lookUp(h1, "other", "tasks.job")).toEqual([]);
  });

  test("TXT tells the node and the zone of an address, as the catalog does", () => {
    for (const [own, node] of [
      [[...near, h1.address], "h1"],
      [far, "h2"],
    ] as const)
      for (const ip of own) expect(dig("-x", ip, "TXT")).toBe(`"node=${node}"\n"zone=rack-${node}"`);
    const nodes = h1.run([
      "curl",
      "-sf",
      "http://127.0.0.1:8500/v1/catalog/nodes?node-meta=heddle-zone:rack-h2",
    ]);
    expect(JSON.parse(nodes)).toMatchObject([{ Node: "h2" }]);
  });

  test("the guide's topology script gives Hadoop one rack per host", () => {
    const guide = readFileSync(join(projectRoot, "docs", "guides/dns.md"), "utf8");
    const script = join(lab.directory, "topology");
    writeFileSync(script, /#!\/bin\/sh\n.*\n/.exec(guide)?.[0] ?? "", { mode: 0o755 });
    expect(inside(h1, "master", script, near[0] ?? "", "10.10.200.1", far[1] ?? "")).toBe(
      "/h1\n/default-rack\n/h2\n",
    );
  });

  test("an unused address has no name, even in the block of another host", () => {
    const unused = far[0]?.replace(/\d+$/, (last) => String(Number(last) + 9)) ?? "";
    expect(inside(h1, "master", "dig", "-x", unused)).toContain("status: NXDOMAIN");
  });

  test("a server knows the address and the host name of a container at its first packet", async () => {
    const server = `const dns = require("node:dns/promises");
      require("node:http").createServer(async ({ socket, url }, response) => {
        const both = [dns.reverse(socket.remoteAddress), dns.resolve4(url.slice(1))];
        const [names, ips] = await Promise.all(both.map((each) => each.catch((error) => [error.code])));
        response.end(names + " " + (ips[0] === socket.remoteAddress ? "agrees" : ips));
      }).listen(7000, "0.0.0.0", () => console.log("listening"))`;
    const serving = h1.start([...entering(h1, "master"), process.execPath, "-e", server]);
    await waitFor("the server", () => serving.stdout.includes("listening") || undefined);
    const call = ["/bin/sh", "-c", `wget -qO- http://${addressOf(h1, "master", "big_data")}:7000/$HOSTNAME`];
    for (const [name = "", ...more] of [
      ["new1"],
      ["new2", "--hostname", "driver"],
      ["new3", "--hostname", "driver.example.test"],
    ]) {
      const said = docker(h2, "run", "--name", name, "--network", "big_data", ...more, image, ...call);
      expect(said).toBe(`${name}.big_data agrees`);
    }
    await serving.stop();
  });

  test("the replica has its own name again when the other one has ended", async () => {
    docker(h1, "rm", "-f", "job-1");
    await expect.poll(() => dig("-x", far[0] ?? "")).toBe("job-1.big_data.");
  });
});
