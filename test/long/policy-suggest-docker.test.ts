/** Suggested policies for what only Docker has: published ports, late labels, and containers without any. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import { DockerFabric } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";
import type { Host } from "../lab/host.ts";

const lab = new DockerFabric(2);
const h1 = lab.host(0);
const h2 = lab.host(1);

beforeAll(async () => {
  await lab.start();
  lab.createNetwork("demo", "--subnet", "10.90.0.0/16", "-o", "heddle.network=demo");
});
afterAll(() => lab.dispose(), 60_000);

function fetches(host: Host, name: string, address: string, seconds = 20): boolean {
  const command = [
    "/bin/busybox",
    "timeout",
    `${seconds}`,
    "/bin/busybox",
    "wget",
    "-qO-",
    `http://${address}`,
  ];
  return lab.engine(host).tryDocker("exec", name, ...command).status === 0;
}

test("clients of a published port still reach it, from another node and from outside", async () => {
  const serve = ["/bin/sh", "-c", "mkdir /www; echo hello > /www/index.html; exec httpd -f -h /www"];
  lab.docker(
    h1,
    "run",
    "-d",
    "--network",
    "demo",
    "--name",
    "web",
    "-l",
    "app=web",
    "-p",
    "8080:80",
    image,
    ...serve,
  );
  const { ipv4: web = "" } = lab.inspect(h1, "demo", "web");
  const published = `${h1.address}:8080`;
  lab.run(h2, "demo", "job", "-l", "app=job");
  lab.run(h1, "demo", "plain");
  const work = (job: string) => [
    fetches(h2, job, published),
    fetches(h1, "plain", web),
    lab.lab.router.tryRun(["curl", "-s", "--noproxy", "*", "-m20", `http://${published}/`]).status === 0,
  ];
  await waitFor("the web server", () => work("job").every(Boolean));
  const isLabelled = (host: Host, name: string) =>
    waitFor(`the labels of ${name}`, () => host.run(host.heddle("network", "show", "demo")).includes(name));
  await Promise.all([isLabelled(h1, "web"), isLabelled(h1, "plain"), isLabelled(h2, "job")]);
  const watch = h1.start(h1.heddle("policy", "suggest", "--network", "demo", "--for", "1h"));
  await waitFor("the watch", () => watch.stderr.includes("watching 3 containers"));
  expect(work("job")).not.toContain(false);
  lab.run(h2, "demo", "once", "-l", "app=once");
  await isLabelled(h2, "once");
  expect(fetches(h2, "once", web)).toBe(true);
  await waitFor("its flow", () => h2.run(h2.heddle("flows", "--from", "once")).includes("web"));
  lab.docker(h2, "rm", "-f", "job", "once");
  watch.kill("SIGINT");
  expect(await watch.ended, watch.stderr).toBe(0);
  expect(watch.stdout).toContain("by address: plain has no stable label");
  expect(watch.stdout).toContain("by address: an outside client of port 8080");
  expect(watch.stdout).toContain("name: once");

  h1.run(h1.heddle("policy", "apply", "-"), { input: watch.stdout });
  lab.run(h2, "demo", "next", "-l", "app=job");
  await waitFor("the application", () => work("next").every(Boolean));
  await waitFor("the refusal of the direct way", () => !fetches(h2, "next", web, 1));
  expect(work("next")).not.toContain(false);
  h1.run(h1.heddle("policy", "rm", "--wait", "-"), { input: watch.stdout });
  expect(fetches(h2, "next", web)).toBe(true);
});

test("a job that has removed itself before the command is a peer by its labels", async () => {
  lab.docker(
    h1,
    "run",
    "-d",
    "--network",
    "demo",
    "--name",
    "store",
    "-l",
    "app=store",
    image,
    "/bin/httpd",
    "-f",
    "-h",
    "/bin",
  );
  const url = `http://${lab.inspect(h1, "demo", "store").ipv4}/true`;
  // A job that ends before the engine has told its labels is reported as a gap instead.
  const isKnown = "/bin/busybox nslookup -type=a $HOSTNAME.demo.docker.consul 169.254.1.1";
  const work = `/bin/wget -qO/dev/null ${url} && for try in 1 2 3 4 5 6 7 8 9; do ${isKnown} && break; sleep 1; done`;
  const job = ["run", "--rm", "--network", "demo", "-l", "app=batch", image, "/bin/sh", "-c", work];
  await allApplied(h1);
  lab.docker(h2, ...job);
  await allApplied(h1);
  const suggest = (app: string) => h1.run(h1.heddle("policy", "suggest", "-l", `app=${app}`));
  const input = `${suggest("store")}\n${suggest("batch")}`;
  expect(input).toMatch(/name: store\n.*app: batch.*port: 80 .*name: batch\n.*app: store.*port: 80 /s);
  h1.run(h1.heddle("policy", "apply", "--wait", "-"), { input });
  lab.docker(h2, ...job);
});
