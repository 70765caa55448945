/**
 * Containers of a real Docker Engine as services: an agent follows it while containers, engine and agent come and
 * go. Each test begins without containers. The first test starts the agent.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { createNetwork } from "../lab/docker-fabric.ts";
import { Engine, image } from "../lab/engine.ts";
import { Fabric } from "../lab/fabric.ts";
import { Lab } from "../lab/lab.ts";

const lab = new Lab();
const host = lab.addHost("h1", 1);
const engine = new Engine(host);
const fabric = new Fabric(host);
const engineOptions = ["--docker", engine.socketPath, "--docker-plugin-dir", engine.pluginDir];
const agentOptions = [...engineOptions, "--docker-tags", "traefik", "--registrator-variables"];

beforeAll(async () => {
  await engine.start();
  engine.loadImage();
  await fabric.startServer();
});

afterEach(async () => {
  const ids = engine.docker("ps", "-aq").split("\n").filter(Boolean);
  if (ids.length > 0) engine.docker("rm", "-f", ...ids);
  await waitFor("no service to be left", () => Object.keys(services()).length === 0 || undefined);
});

afterAll(async () => {
  await engine.stop();
  await lab.dispose();
});

interface AgentService {
  readonly ID: string;
  readonly Service: string;
  readonly Address: string;
  readonly Port: number;
  readonly Tags: readonly string[];
}

function get(path: string): unknown {
  return JSON.parse(host.run(["curl", "-sf", `http://127.0.0.1:8500${path}`]));
}

function services(): Record<string, AgentService> {
  return get("/v1/agent/services") as Record<string, AgentService>;
}

/** `web:8080` of the instances that the catalog says are healthy. */
function passing(service: string): readonly string[] {
  const found = get(`/v1/health/service/${service}?passing`) as readonly { readonly Service: AgentService }[];
  return found.map(({ Service: { Address, Port } }) => `${Address}:${Port}`);
}

async function until(service: string, expected: readonly string[]): Promise<void> {
  await waitFor(`${service} at ${expected.join()}`, () => {
    expect(passing(service)).toEqual(expected);
    return true;
  });
}

/** As PID 1 without a handler, its process ignores SIGTERM. The engine waits one second for it. */
function container(name: string, ...options: readonly string[]): void {
  engine.docker("run", "-d", "--name", name, "--stop-timeout", "1", ...options, image, "/bin/sleep", "3600");
}

function status(): { readonly state: string; readonly summary: string } {
  const found = fabric.component(host, "docker");
  if (!found) throw new Error("the status has no component docker");
  return found;
}

function isRunning(name: string): boolean {
  return engine.docker("inspect", "-f", "{{.State.Running}}", name) === "true";
}

const web = ["-l", "heddle.service=web"];
const routed = ["-l", "traefik.enable=true"];

test("the catalog lacks private variables, the output of a HEALTHCHECK and addresses that every host has", async () => {
  await fabric.startAgent(host, ...agentOptions);
  const health = ["--health-cmd", "/bin/echo private-output", "--health-interval", "500ms"];
  container("routed", "-p", "8081:80", ...routed, "-e", "SERVICE_ROLE=private-role", ...health);
  container("labelled", "-p", "8082:80", ...web, "-e", "SERVICE_USER=private-user");
  const variables = ["SERVICE_NAME=named", "SERVICE_REGION=public-region", "SERVICE_KEY=private-key"];
  container("named", "-p", "8083:80", ...variables.flatMap((each) => ["-e", each]));
  container("local", "-p", "127.0.0.1:8084:80", ...routed);
  const published = () => {
    const all = ["routed", "web", "named", "local"].map((name) => get(`/v1/health/service/${name}`));
    return [...new Set(JSON.stringify(all).match(/(private|public)-\w+|127\.0\.0\.1/g))].toSorted();
  };
  await Promise.all([until("routed", [":8081"]), until("web", [":8082"]), until("named", [":8083"])]);
  await expect.poll(published).toEqual(["public-region"]);
  expect(status().summary).toContain(
    "the SERVICE_ variables of named as metadata, which the label heddle.service",
  );

  engine.docker("rm", "-f", "named");
  container(
    "named",
    "-p",
    "8083:80",
    "-l",
    "heddle.service=named",
    ...variables.flatMap((each) => ["-e", each]),
  );
  await until("named", [":8083"]);
  await expect.poll(published).toEqual([]);
  expect(status().summary).not.toContain("SERVICE_");
});

test("the labels and variables of an image register nothing, unless the container adopts them", async () => {
  container("base");
  const settings = [
    "ENV SERVICE_NAME=api SERVICE_TAGS=brought",
    "LABEL heddle.meta.zone=brought traefik.enable=true",
  ];
  engine.docker("commit", ...settings.flatMap((each) => ["-c", each]), "base", "vendor");
  const run = (name: string, ...options: readonly string[]) =>
    engine.docker("run", "-d", "--name", name, "--stop-timeout", "1", ...options, "vendor");
  run("plain", "-p", "8081:80");
  run("labelled", "-p", "8082:80", ...web, "-l", "heddle.from-image=false");
  run("adopting", "-p", "8083:80", "-l", "heddle.from-image=true");
  await Promise.all([until("web", [":8082"]), until("api", [":8083"])]);
  const published = () =>
    Object.values(services()).map((each) => [each.Port, /brought|traefik/.test(JSON.stringify(each))]);
  expect(new Set(published().map(String))).toEqual(new Set(["8082,false", "8083,true"]));
  expect(status()).toMatchObject({
    state: "ok",
    summary: expect.stringContaining("images of labelled, plain need the label heddle.from-image=true"),
  });
});

test("a container whose image has further settings for its service is registered whole, or not at all", async () => {
  container("base");
  const login = "traefik.http.routers.admin.middlewares=login@file";
  engine.docker("commit", "-c", `LABEL ${login}`, "base", "guarded");
  const start = (...options: readonly string[]) => {
    engine.tryDocker("rm", "-f", "admin");
    const rule = ["-l", "traefik.http.routers.admin.rule=Host(`admin.example.org`)"];
    engine.docker("run", "-d", "--name", "admin", "-p", "8081:80", ...routed, ...rule, ...options, "guarded");
  };
  const problems = () => fabric.component(host, "docker")?.problems ?? [];
  start();
  const [problem] = await waitFor("the problem", () => (problems().length > 0 ? problems() : undefined));
  expect(problem?.summary).toContain("admin: it has no service, because its image has further settings");
  expect(services()).toEqual({});

  const labels = problem?.fix?.match(/heddle\.from-image=\w+/g) ?? [];
  expect(labels).toHaveLength(2);
  for (const label of labels) {
    start("-l", label);
    const hasLogin = () => Object.values(services()).map(({ Tags }) => Tags.includes(login));
    await expect.poll(hasLogin, { timeout: 20_000 }).toEqual([label.endsWith("true")]);
    expect(problems()).toEqual([]);
  }
});

test("Traefik's labels in a network of Heddle are a problem until a provider can use them", async () => {
  const codes = () =>
    fabric.component(host, "docker")?.problems?.map(({ code, fix }) => `${code}: ${fix}`) ?? [];
  const start = (...labels: readonly string[]) => {
    engine.tryDocker("rm", "-f", "site");
    container(
      "site",
      "--network",
      "shop",
      "--expose",
      "80",
      ...routed,
      ...labels.flatMap((each) => ["-l", each]),
    );
  };
  await fabric.agent(host).stop();
  await fabric.startAgent(host, ...engineOptions);
  engine.docker(...createNetwork, "--subnet", "10.8.0.0/16", "shop");
  start();
  await expect
    .poll(codes)
    .toEqual([expect.stringMatching(/^traefik-labels-unused: add `docker-tags: traefik`/)]);

  engine.docker("tag", image, "traefik:v3");
  engine.docker("run", "-d", "--name", "proxy", "--network", "shop", "traefik:v3", "/bin/sleep", "3600");
  await expect.poll(codes).toEqual([expect.stringContaining("loadbalancer.server.port")]);
  start("traefik.http.services.site.loadbalancer.server.port=80");
  await expect.poll(() => status().summary).toMatch(/2 containers, \d+ services and names$/);

  engine.docker("rm", "-f", "proxy");
  await expect.poll(codes).toEqual([expect.stringContaining("docker-tags")]);
  await fabric.agent(host).stop();
  await fabric.startAgent(host, ...agentOptions);
  await expect.poll(() => passing("site")).toHaveLength(1);
  expect(codes()).toEqual([]);
});

test("a network of Compose that joins another by its subnet is a problem, until it has its own name and subnet", async () => {
  const differences = () => fabric.component(host, "docker differences")?.problems ?? [];
  const create = [...createNetwork, "--label", "com.docker.compose.network=default", "physics_default"];
  const named = [...create, "-o", "heddle.network=physics"];
  engine.docker(...createNetwork, "--subnet", "10.7.0.0/16", "-o", "heddle.network=genomics", "genomics");
  engine.docker(...create, "--subnet", "10.7.0.0/16");
  container("job", "--network", "physics_default");
  await expect.poll(differences).toMatchObject([{ summary: expect.stringMatching(/: job in genomics$/) }]);

  engine.docker("rm", "-f", "job");
  engine.docker("network", "rm", "physics_default");
  expect(() => engine.docker(...named, "--subnet", "10.7.0.0/16")).toThrow("two networks");
  engine.docker(...named, "--subnet", "10.6.0.0/16");
  container("job", "--network", "physics_default", "-l", "heddle.service=job");
  await expect.poll(() => passing("job")).toHaveLength(1);
  await expect.poll(differences).toEqual([]);
});

describe("a container", () => {
  test("on loopback or on the address of a bridge is reported, until its port is on the node's address", async () => {
    engine.docker("network", "create", "--subnet", "172.30.0.0/24", "empty");
    for (const address of ["127.0.0.1", "172.30.0.1"]) {
      container("web1", "-p", `${address}:8081:80`, ...web);
      await expect.poll(() => status().summary).toContain(`port 80/tcp is published only on ${address}`);
      expect(services()).toEqual({});
      engine.docker("rm", "-f", "web1");
    }
    container("web1", "-p", "127.0.0.1:8081:80", "-p", `${host.address}:8082:80`, ...web);
    await until("web", [`${host.address}:8082`]);
    expect(status().state).toBe("ok");
  });

  test("with a label is a service while it runs, but not while it is paused, and again when it is started again", async () => {
    container("web1", "-p", "8081:80", ...web, "-l", "heddle.tags=a,b");
    await until("web", [":8081"]);
    expect(Object.values(services())).toMatchObject([{ ID: "h1:web1:80", Tags: ["a", "b"] }]);
    engine.docker("pause", "web1");
    await until("web", []);
    engine.docker("unpause", "web1");
    await until("web", [":8081"]);
    engine.docker("kill", "web1");
    await until("web", []);
    engine.docker("start", "web1");
    await until("web", [":8081"]);
    engine.docker("restart", "-t", "0", "web1");
    await until("web", [":8081"]);
  });

  test("stays registered after a signal that does not stop it", async () => {
    container("web1", "-p", "8081:80", ...web);
    await until("web", [":8081"]);
    engine.docker("kill", "-s", "USR1", "web1");
    engine.docker("kill", "-s", "HUP", "web1");
    container("web2", "-p", "8082:80", "-l", "heddle.service=other");
    await until("other", [":8082"]);
    await until("web", [":8081"]);
  });

  test("with Registrator's variables has its name, id, tags and HTTP check", async () => {
    const variables = {
      SERVICE_NAME: "shop",
      SERVICE_ID: "shop-1",
      SERVICE_TAGS: "eu",
      SERVICE_80_CHECK_HTTP: "/up",
      SERVICE_CHECK_INTERVAL: "1s",
    };
    const options = Object.entries(variables).flatMap(([name, value]) => ["-e", `${name}=${value}`]);
    const run = ["run", "-d", "--name", "shop1", "-p", "8083:80", ...options, image];
    engine.docker(...run, "/bin/sh", "-c", "mkdir -p /www; exec httpd -f -p 80 -h /www");
    await waitFor("the service", () => services()["shop-1"]);
    expect(services()["shop-1"]).toMatchObject({ Service: "shop", Port: 8083, Tags: ["eu"] });
    expect(passing("shop")).toEqual([]);
    engine.docker("exec", "shop1", "/bin/touch", "/www/up");
    await until("shop", [":8083"]);
  });

  test("gets no check of another container, by address, name or redirect, unless the agent allows it", async () => {
    const serve = (name: string, setup: string, ...options: readonly string[]) => {
      const script = `mkdir -p /www; ${setup}; exec httpd -f -p 80 -h /www -c /conf`;
      engine.docker("run", "-d", "--name", name, ...options, image, "/bin/sh", "-c", script);
    };
    const checked = (name: string, url: string) =>
      [`service=${name}`, "port=80", "check.interval=1s", `check.http=${url}`].flatMap((each) => [
        "-l",
        `heddle.${each}`,
      ]);
    const page = (text: string) => `echo ${text} >/www/index.html; touch /conf`;
    const outputs = () => JSON.stringify(get("/v1/agent/checks"));
    const other = `http://${host.address}:8081/`;
    serve("other", page("private-page"), "-p", "8081:80");
    serve(
      "own",
      page("own"),
      "--network",
      "shop",
      "-p",
      "8082:80",
      ...checked("own", "http://localhost:8082/"),
    );
    container("direct", "-p", "8083:80", ...checked("direct", other));
    container("named", "-p", "8084:80", ...checked("named", "http://localhost:8081/"));
    const redirect = `printf "HTTP/1.0 302 Found\\r\\nLocation: ${other}\\r\\n\\r\\n" >/reply`;
    serve(
      "moved",
      `${redirect}; exec busybox nc -ll -p 80 -e /bin/sh -c "busybox head -1 >/dev/null; cat /reply"`,
      "-p",
      "8085:80",
      ...checked("moved", "/"),
    );
    await expect.poll(() => passing("own")).toHaveLength(1);
    await expect.poll(outputs).toContain("refused to connect to localhost:8081");
    await expect.poll(outputs).toContain(`refused to connect to ${host.address}:8081`);
    expect(status().summary).toContain(`direct: check ${host.address}:8081: it is no address`);
    expect(outputs()).not.toContain("private-page");

    await fabric.agent(host).stop();
    await fabric.startAgent(host, ...agentOptions, "--container-checks", "any");
    await expect.poll(() => outputs().match(/private-page/g)).toHaveLength(3);
    await fabric.agent(host).stop();
    await fabric.startAgent(host, ...agentOptions);
    await expect.poll(outputs).not.toContain("private-page");
  });

  test("with a HEALTHCHECK is as healthy as Docker says", async () => {
    const health = [
      "--health-cmd",
      "/bin/test -e /well",
      "--health-interval",
      "500ms",
      "--health-retries",
      "1",
    ];
    container("web1", "-p", "8081:80", ...web, ...health);
    await waitFor("the check", () => {
      const checks = get("/v1/agent/checks") as Record<string, { Status: string; Type: string }>;
      expect(Object.values(checks)).toMatchObject([{ Status: "critical", Type: "docker" }]);
      return true;
    });
    engine.docker("exec", "web1", "/bin/touch", "/well");
    await until("web", [":8081"]);
    engine.docker("exec", "web1", "/bin/rm", "/well");
    await until("web", []);
    expect(fabric.ask(host, "service", "show", "web")).toMatchObject({
      instances: [{ container: "web1", status: "critical" }],
    });
    engine.docker("exec", "web1", "/bin/touch", "/well");
    await until("web", [":8081"]);
  });

  test("with a label that cannot be read is reported, and harms no other", async () => {
    container("bad", "-p", "8081:80", ...web, "-l", "heddle.check.ttl=soon");
    container("good", "-p", "8082:80", ...web);
    await until("web", [":8082"]);
    await waitFor("the report", () => status().summary.includes("bad: read check.ttl") || undefined);
    expect(status().state).toBe("degraded");
    await waitFor(
      "the log to say so",
      () => fabric.agent(host).stderr.includes('check.ttl=\\"soon\\"') || undefined,
    );
  });

  test("writes no advice with the name or the value of a label", async () => {
    const text = "; run `echo a`\n  fix   echo b\x1b[2K; it";
    // Only an image can have a label with spaces in its name.
    const name = `heddle.note${text.replaceAll(" ", "")}`;
    container("odd", "-p", "8081:80", ...web, "-l", `${name}=1`, "-l", `heddle.port=${text}`);
    await expect.poll(status).toMatchObject({
      problems: [{ fix: "correct that container" }, { fix: "correct the container's label or variable" }],
    });
    for (const command of ["status", "doctor"]) {
      const { stdout } = host.tryRun(host.heddle(command));
      expect(stdout).toContain('odd: "heddle.note;run\\u0060echo');
      expect(stdout).not.toMatch(/^ +fix +echo b|(?!\n)\p{Cc}/mu);
    }
  });

  test("cannot take the ID of another client's registration", async () => {
    const body = JSON.stringify({ ID: "theirs", Name: "theirs", Port: 1 });
    host.run(["curl", "-sf", "-X", "PUT", "-d", body, "http://127.0.0.1:8500/v1/agent/service/register"]);
    container("web1", "-p", "8081:80", ...web, "-l", "heddle.id=theirs");
    await waitFor("the report", () => status().summary.includes("another program on this node") || undefined);
    engine.docker("rm", "-f", "web1");
    expect(services()["theirs"]).toMatchObject({ Service: "theirs" });
    host.run(["curl", "-sf", "-X", "PUT", "http://127.0.0.1:8500/v1/agent/service/deregister/theirs"]);
  });

  test("is registered even when many start at once", async () => {
    const names = Array.from({ length: 4 }, (_, at) => `web${at}`);
    await Promise.all(
      names.map((name, at) =>
        engine.dockerAsync(
          "run",
          "-d",
          "--name",
          name,
          "-p",
          `809${at}:80`,
          ...web,
          image,
          "/bin/sleep",
          "3600",
        ),
      ),
    );
    await waitFor("all of them", () => passing("web").length === names.length || undefined);
    engine.docker("kill", ...names);
    await until("web", []);
  });
});

describe("no stale instance", () => {
  test("is left by an agent that was killed while containers came and went, and while Docker was stopping one", async () => {
    const body = JSON.stringify({ Name: "theirs", Port: 1 });
    host.run(["curl", "-sf", "-X", "PUT", "-d", body, "http://127.0.0.1:8500/v1/agent/service/register"]);
    container("web1", "-p", "8081:80", ...web);
    container("web2", "-p", "8082:80", ...web);
    container("slow", "-p", "8084:80", "-l", "heddle.service=slow");
    await waitFor("both", () => passing("web").length === 2 || undefined);
    await until("slow", [":8084"]);
    // A container is withdrawn when Docker begins to stop it, before its process ends.
    const stopping = engine.dockerAsync("stop", "-t", "100", "slow");
    await until("slow", []);
    await fabric.agent(host).killHard();
    engine.docker("rm", "-f", "web1");
    container("web3", "-p", "8083:80", ...web);
    await fabric.startAgent(host, ...agentOptions);
    expect(isRunning("slow")).toBe(true);
    expect(Object.keys(services()).toSorted()).toEqual(["h1:web2:80", "h1:web3:80", "theirs"]);
    await waitFor("the catalog to say so", () => {
      expect(passing("web").toSorted()).toEqual([":8082", ":8083"]);
      return true;
    });
    host.run(["curl", "-sf", "-X", "PUT", "http://127.0.0.1:8500/v1/agent/service/deregister/theirs"]);
    engine.docker("kill", "slow");
    await stopping;
    expect(isRunning("slow")).toBe(false);
  });

  test("is left by an engine that was killed, by containers that end without it, by an agent that starts meanwhile, nor after its return", async () => {
    const [first, second, third] = [1, 2, 3, 4].map((number) => {
      container(`web${number}`, "-p", `808${number}:80`, ...web);
      return Number(engine.docker("inspect", "-f", "{{.State.Pid}}", `web${number}`));
    }) as [number, number, number, number];
    const untilPorts = (...ports: readonly string[]) =>
      expect.poll(() => passing("web").toSorted()).toEqual(ports);
    await untilPorts(":8081", ":8082", ":8083", ":8084");
    await engine.killHard();
    await waitFor("the agent to notice", () => status().state === "degraded" || undefined);
    expect(passing("web")).toHaveLength(4);
    process.kill(first, "SIGKILL");
    await untilPorts(":8082", ":8083", ":8084");

    await fabric.agent(host).killHard();
    process.kill(second, "SIGKILL");
    await fabric.startAgent(host, ...agentOptions);
    expect(Object.keys(services()).toSorted()).toEqual(["h1:web3:80", "h1:web4:80"]);
    expect(status().state).toBe("degraded");
    process.kill(third, "SIGKILL");
    await until("web", [":8084"]);

    await engine.start();
    await waitFor("the engine to be followed again", () => status().state === "ok" || undefined);
    engine.docker("start", "web1");
    await waitFor("the catalog to match the running containers", () => {
      expect(passing("web").toSorted()).toEqual(isRunning("web4") ? [":8081", ":8084"] : [":8081"]);
      return true;
    });
  });

  test("is left by a server that was killed", async () => {
    container("web1", "-p", "8081:80", ...web);
    await until("web", [":8081"]);
    await fabric.server.killHard();
    engine.docker("rm", "-f", "web1");
    container("web2", "-p", "8082:80", ...web);
    await waitFor("the agent to know", () => services()["h1:web2:80"]);
    await fabric.startServer();
    await until("web", [":8082"]);
  });
});
