/**
 * `heddle render` with HAProxy and nginx as Debian ships them: requests continue while a service has 1, 20
 * and 3 instances, and a wrong template never replaces a good file.
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, get } from "node:http";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Fabric } from "../../render/author.ts";
import { nginx, parseFrontends } from "../../render/index.ts";
import { Backend } from "../conformance/backend.ts";
import { OneNode } from "../conformance/one-node.ts";
import { type Background, run, tryRun, waitFor } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";

const clients = 4;
let node: OneNode;

beforeAll(async () => {
  node = await OneNode.start();
});
afterAll(() => node?.dispose());

function render(...args: readonly string[]): string[] {
  return heddleCommand("render", ...args, "--run-dir", node.path("run/"));
}

/** Clients that send requests without a pause, until `stop`. */
class Load {
  readonly failures: string[] = [];
  requests = 0;
  readonly #url: string;
  readonly #agent: Agent;
  readonly #running: readonly Promise<void>[];
  /** The current request of each client. */
  readonly #open: Promise<void>[] = [];
  #isOn = true;

  constructor(url: string, options: { readonly keepAlive: boolean }) {
    this.#url = url;
    this.#agent = new Agent(options);
    this.#running = Array.from({ length: clients }, async (_, client) => {
      while (this.#isOn) {
        this.#open[client] = this.#ask();
        await this.#open[client];
      }
    });
  }

  async #ask(): Promise<void> {
    const status = await new Promise<string>((resolve) => {
      get(this.#url, { agent: this.#agent }, (response) => {
        response.on("error", (error) => resolve(error.message)).resume();
        response.on("end", () => resolve(String(response.statusCode)));
      }).on("error", (error) => resolve(error.message));
    });
    this.requests++;
    if (status !== "200") this.failures.push(status);
  }

  /** Resolves after the given number of further requests, and after those that they have overtaken. */
  async more(count: number): Promise<void> {
    const end = this.requests + count;
    await waitFor(`${count} more requests`, () => this.requests > end || undefined);
    await Promise.all(this.#open);
  }

  async stop(): Promise<void> {
    this.#isOn = false;
    await Promise.all(this.#running);
    this.#agent.destroy();
  }
}

/**
 * Changes a service from 1 to 20 to 3 instances under load, then tries a wrong template on the live file. `start` returns when
 * the load balancer runs.
 */
async function grow(
  service: string,
  subnet: string,
  url: string,
  { keepAlive, file, check }: { readonly keepAlive: boolean; readonly file: string; readonly check: string },
  start: () => Promise<Background>,
): Promise<Load> {
  const backends: Backend[] = [];
  const add = async () => {
    const backend = await Backend.listen(`127.0.${subnet}.${backends.length + 1}`, 7000);
    backends.push(backend);
    onTestFinished(() => backend.stop().catch(() => undefined));
    await node.register({ ID: backend.address, Name: service, Address: backend.address, Port: 7000 });
  };
  await add();
  const renderer = await start();
  await node.until(`${url} to answer`, renderer, async () => (await fetch(url)).status === 200);

  const load = new Load(url, { keepAlive });
  while (backends.length < 20) await add();
  const before = backends.map(({ served }) => served);
  await node.until("each instance to get requests", renderer, () =>
    backends.every(({ served }, at) => served > (before[at] ?? 0)),
  );
  // Instances are withdrawn first, and stop when they get no more requests.
  const leaving = backends.slice(3);
  for (const { address } of leaving) await node.deregister(address);
  const count = () => leaving.reduce((sum, { served }) => sum + served, 0);
  await node.until("withdrawn instances to be left alone", renderer, async () => {
    const served = count();
    await load.more(100);
    return count() === served;
  });
  await Promise.all(leaving.map((backend) => backend.stop()));
  const good = readFileSync(file, "utf8");
  const module = node.path("wrong.ts", `export default () => ${JSON.stringify(`${good}nonsense;\n`)};`);
  const wrong = node.run(render(module, "--once", "--output", file, "--check", check));
  expect(await wrong.ended).toBe(1);
  expect(wrong.stderr).toMatch(/nonsense.*RENDER_CHECK_FAILED/);
  expect(readFileSync(file, "utf8")).toBe(good);
  await load.more(200);
  await load.stop();
  return load;
}

/** HAProxy 2.6 ignores SIGUSR2 during a reload, so the command waits until the master catches it again (mask 0x800). */
function reloadOf({ pid }: Background): string {
  return `while grep -q '^SigCgt:.*[0-7]..$' /proc/${pid}/status; do sleep 0.02; done; kill -USR2 ${pid}`;
}

test("HAProxy: 1 → 20 → 3 instances without one failed request, from no configuration at all", async () => {
  const file = node.path("haproxy.cfg");
  const module = ["haproxy", "--service", "web=127.0.0.1:8080", "--output", file];
  const balancer = { keepAlive: true, file, check: "haproxy -c -f {}" };
  const load = await grow("web", "1", "http://127.0.0.1:8080/", balancer, async () => {
    run(render(...module, "--once", "--reload", ""));
    const haproxy = node.run(["haproxy", "-W", "-db", "-f", file]);
    return node.run(render(...module, "--quiet", "200ms", "--reload", reloadOf(haproxy)));
  });
  expect(load.failures).toEqual([]);
  expect(load.requests).toBeGreaterThan(300);
  expect(readFileSync(file, "utf8").match(/^ {2}server /gm)).toHaveLength(3);
});

/** Writes a main configuration that includes a folder, and returns the command that runs nginx with it. */
function nginxCommand(folder = "conf.d"): string[] {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const configuration = `
daemon off;
pid ${node.path("nginx.pid")};
error_log stderr;
events {}
http {
  access_log off;
  ${temporary.map((kind) => `${kind}_temp_path ${node.path(`${kind}/`)};`).join("\n  ")}
  include ${node.path(`${folder}/`)}*.conf;
}
`;
  return ["nginx", "-e", "stderr", "-c", node.path(`${folder}.nginx`, configuration)];
}

test("nginx: 1 → 20 → 3 instances without one failed request", async () => {
  const command = nginxCommand();
  const check = `${command.join(" ")} -t`;
  const file = node.path("conf.d/heddle.conf");
  const module = ["nginx", "--service", "api=127.0.0.1:8081", "--output", file, "--check", check];
  // nginx closes idle connections of clients when it reloads, so each request has its own.
  const balancer = { keepAlive: false, file, check };
  const load = await grow("api", "2", "http://127.0.0.1:8081/", balancer, async () => {
    run(render(...module, "--once", "--reload", ""));
    const nginx = node.run(command);
    return node.run(render(...module, "--quiet", "200ms", "--reload", `kill -HUP ${nginx.pid}`));
  });
  expect(load.failures).toEqual([]);
  expect(load.requests).toBeGreaterThan(300);
  expect(readFileSync(file, "utf8").match(/^ {2}server 127/gm)).toHaveLength(3);
});

test("nginx: names another default server of the port", async () => {
  const check = `${nginxCommand("shared").join(" ")} -t`;
  const site = node.path("shared/stock.conf", "server { listen 8082 default_server; }\n");
  const file = node.path("shared/port.conf");
  await node.register({ Name: "shop", Address: "127.0.3.1", Port: 7000 });
  const once = () =>
    tryRun(
      render("nginx", "--service", "shop=8082", "--once", "--output", file, "--check", check, "--reload", ""),
    );
  const conflict = expect.stringMatching(/port 8082: another site is its default_server.*stock\.conf/);
  expect(once()).toMatchObject({ status: 1, stderr: conflict });
  rmSync(site);
  expect(once().status).toBe(0);
  expect(readFileSync(file, "utf8")).toContain("listen 8082 default_server;");
});

test("nginx: accepts the file for 5,000 instances", async () => {
  const instances = Array.from({ length: 5000 }, (_, at) => ({ hostPort: `[fd00::${at}]:80`, weight: 1 }));
  const fabric = { service: () => instances } as unknown as Fabric;
  const command = nginxCommand("many");
  node.path("many/many.conf", String(await nginx(parseFrontends(["many=8083"]), {})(fabric)));
  expect(tryRun([...command, "-t"]).stderr).toContain("test is successful");
});

test("wrong registrations are left out and logged by the ready modules and the examples", async () => {
  const wrong = {
    portless: { Port: 0 },
    nameless: { Address: "nowhere.invalid" },
    weightless: { Address: "127.0.4.2", Weights: { Passing: 0, Warning: 1 } },
    broken: { Address: "127.0.4.3", Meta: { host: "a.example\n" } },
    brace: { Address: "127.0.4.4", Meta: { host: "}" } },
  };
  const good = { Name: "web", Tags: ["http"], Address: "127.0.4.1", Port: 7000 };
  for (const [ID, fields] of Object.entries({ ...wrong, good: { Meta: { host: "a.example" } } })) {
    await node.register({ ...good, ID, ...fields });
    onTestFinished(() => node.deregister(ID));
  }
  await node.register({ ID: "other", Name: "api", Address: "127.0.4.5", Port: 7000 });
  const example = (name: string) => join(import.meta.dirname, "../../examples/render", name);
  const nginxCheck = [...nginxCommand("mixed"), "-t"];
  const file = node.path("mixed/all.conf");
  for (const [module, check, leftOut] of [
    [["nginx", "--service", "web=8084"], nginxCheck, ["portless", "nameless"]],
    [[example("sites.ts")], nginxCheck, ["portless", "nameless"]],
    [[example("virtual-hosts.ts")], ["haproxy", "-c", "-f", file], ["portless", "broken", "brace"]],
  ] as const) {
    const { stdout, stderr } = await waitFor("the last registration", () => {
      const rendered = tryRun(render(...module, "--dry-run"));
      return rendered.stdout.includes("127.0.4.1:7000") ? rendered : undefined;
    });
    for (const id of leftOut) expect(stderr).toMatch(new RegExp(`${id}.* is left out`));
    writeFileSync(file, stdout.replace(/^==> .*/gm, ""));
    run(check);
  }
});

test("bytes that are not UTF-8 stay, in a value and around HAProxy's section", async () => {
  const latin1 = Buffer.from("# caf\xe9\r\n", "latin1");
  const value = node.path("value");
  const copy = node.path("copy");
  writeFileSync(value, latin1);
  run([...heddleCommand("kv", "put", "latin1", `@${value}`), "--run-dir", node.path("run/")]);
  run(render(node.path("copy.ts", 'export default ({ key }) => key("latin1");'), "--once", "--output", copy));
  expect(readFileSync(copy)).toEqual(latin1);
  await node.register({ Name: "cafe", Address: "127.0.5.1", Port: 7000 });
  const once = () => run(render("haproxy", "--service", "cafe", "--once", "--output", copy, "--reload", ""));
  expect([once(), once()]).toEqual([`replaced ${copy}\n`, "no file changed\n"]);
  expect(readFileSync(copy).subarray(0, latin1.length)).toEqual(latin1);
});

describe("a module of the user's", () => {
  const source = `import type { Render } from "./heddle.d.ts";
const render: Render = ({ key, quote }) => ({
  "FILE": \`defaults
  mode http
  timeout connect 1s
  timeout client 1s
  timeout server 1s
listen a
  bind 127.0.0.1:8090
  balance \${key("balance")}
  http-request return status 200 hdr X-Motto \${quote.haproxyFormat(key("motto"))}
\`,
});
export default render;
`;

  test("with a wrong result never replaces a good file, and recovers by itself", async () => {
    const file = node.path("own.cfg");
    const log = node.path("reloads", "");
    const module = node.path("own.ts", source.replace("FILE", file));
    const put = (key: string, value: string) =>
      run([...heddleCommand("kv", "put", key, value), "--run-dir", node.path("run/")]);
    put("motto", `%[env(PATH)] "$HOME" \\ # end`);
    const commands = ["--check", "haproxy -c -f {}", "--reload", `echo reloaded >> ${log}`];
    const renderer = node.run(render(module, ...commands, "--quiet", "100ms"));
    await node.until("the missing key to be named", renderer, () => renderer.stderr.includes("key balance"));
    put("balance", "roundrobin");
    const text = () => readFileSync(file, "utf8");
    await node.until("the first file", renderer, () => text().includes("balance roundrobin"));
    const good = text();

    put("balance", "nonsense");
    await node.until("the error of HAProxy", renderer, () =>
      renderer.stderr.includes("balance only supports"),
    );
    expect(text()).toBe(good);
    writeFileSync(module, "export default () => {\n  return oops;\n};\n");
    await node.until("the error of the module", renderer, () =>
      renderer.stderr.includes(`${module}:2: ReferenceError`),
    );
    expect(text()).toBe(good);
    expect(readFileSync(log, "utf8")).toBe("reloaded\n");

    put("balance", "leastconn");
    writeFileSync(module, source.replace("FILE", file));
    await node.until("the corrected file", renderer, () => text().includes("balance leastconn"));
    await node.until(
      "the second reload",
      renderer,
      () => readFileSync(log, "utf8") === "reloaded\nreloaded\n",
    );

    const haproxy = node.run(["haproxy", "-db", "-f", file]);
    await node.until("HAProxy", haproxy, async () => {
      const response = await fetch("http://127.0.0.1:8090/");
      expect(response.headers.get("x-motto")).toBe(`%[env(PATH)] "$HOME" \\ # end`);
      return true;
    });
    expect(await renderer.stop()).toBe(0);
  });

  test("has several files checked in their final places, and replaced together", () => {
    const command = nginxCommand().join(" ");
    const site = `${node.path("conf.d/")}site.conf`;
    const types = node.path("types");
    writeFileSync(types, "map $host $kind { default good; }\n");
    const motto = `a "b" \\ ; } #`;
    const write = (value: string) =>
      node.path(
        "site.ts",
        `export default ({ quote }) => ({
  ${JSON.stringify(types)}: "map $host $kind { default ${value}; }\\n",
  ${JSON.stringify(site)}: \`include ${types}; server { listen 127.0.0.1:8091; add_header X-Kind $kind; add_header X-Motto \${quote.nginx(${JSON.stringify(motto)})}; }\\n\`,
});\n`,
      );
    const once = () => tryRun(render(write("x; }"), "--once", "--check", `${command} -t`));
    const refused = once();
    expect(refused).toMatchObject({ status: 1, stderr: expect.stringContaining("RENDER_CHECK_FAILED") });
    expect(refused.stderr).toContain(`${types}:1`);
    expect(readFileSync(types, "utf8")).toContain("good");
    expect(tryRun(["ls", "-A", node.path("conf.d/")]).stdout).not.toContain("site.conf");

    const done = tryRun(render(write("better"), "--once", "--check", `${command} -t`));
    expect(done).toMatchObject({ status: 0, stdout: `replaced ${site}, ${types}\n` });
  });
});

test("completes a rendering after kill -9 during its check and before its reload", async () => {
  const folder = node.path("killed/");
  const file = node.path("killed/a", "old");
  const reloaded = node.path("reloaded");
  const module = node.path("new.ts", 'export default () => "new";');
  const once = (...flags: readonly string[]) =>
    node.run(render(module, "--once", "--output", file, ...flags)).ended;
  await once("--check", "kill -9 $PPID");
  expect(readFileSync(file, "utf8")).toBe("old");
  expect(readdirSync(folder)).toHaveLength(2);
  await once("--reload", "kill -9 $PPID");
  expect(readFileSync(file, "utf8")).toBe("new");
  expect(await once("--reload", `touch ${reloaded}`)).toBe(0);
  expect([existsSync(reloaded), readdirSync(folder)]).toEqual([true, ["a"]]);
});
