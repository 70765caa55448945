/** A busy host delays the start of a container, and does not fail it. Both tests mostly wait, so they run side by side. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test, vi } from "vitest";
import { buildShim } from "../../plugins/cni/shim/shim.ts";
import { suiteDirectory } from "../fixtures/directory.ts";
import { run, waitFor } from "../lab/command.ts";
import { DockerFabric } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";

const directory = suiteDirectory();

test.concurrent("containers with published ports start together while each run of nft takes 12 s, but one that needs a block is refused without a server", async ({
  expect,
  onTestFinished,
}) => {
  const slow = join(directory, "slow");
  const busy = join(slow, "busy");
  mkdirSync(slow);
  const nft = run(["sh", "-c", "command -v nft"]).trim();
  const script = `#!/bin/sh\n[ ! -e ${busy} ] || { sleep 12; touch ${slow}/delayed; }\nexec ${nft} "$@"\n`;
  writeFileSync(join(slow, "nft"), script, { mode: 0o755 });
  vi.stubEnv("PATH", `${slow}:${process.env["PATH"]}`);
  const lab = new DockerFabric(1);
  onTestFinished(async () => {
    rmSync(busy, { force: true });
    await lab.dispose();
    vi.unstubAllEnvs();
  });
  const host = lab.host(0);
  await lab.start();
  lab.createNetwork("shop", "--subnet", "10.90.0.0/16");
  writeFileSync(busy, "");
  const ports = [8081, 8082, 8083];
  const web = [image, "/bin/httpd", "-f", "-h", "/bin"];
  const starts = ports.map((port) =>
    lab.engine(host).dockerAsync("run", "-d", "--network", "shop", "-p", `${port}:80`, ...web),
  );
  for (const { status, stderr } of await Promise.all(starts)) expect(status, stderr).toBe(0);
  expect(run(["ls", slow])).toContain("delayed");
  for (const port of ports)
    await waitFor(`port ${port}`, () => host.run(["curl", "-sI", "-m2", `http://${host.address}:${port}/`]));

  rmSync(busy);
  lab.createNetwork("stock", "--subnet", "10.91.0.0/16");
  await lab.fabric.server.killHard();
  const { stderr } = await lab.engine(host).dockerAsync("run", "--network", "stock", image, "true");
  expect(stderr).toContain("IPAM_UNAVAILABLE");
});

test.concurrent("the plugin binary gives up on the status of a silent agent, while a container still waits for it", async ({
  expect,
  onTestFinished,
}) => {
  const socketPath = join(directory, "cni.sock");
  const binary = join(directory, "heddle");
  writeFileSync(binary, buildShim({ socketPath, arch: process.arch }), { mode: 0o755 });
  const calls: Socket[] = [];
  const agent = createServer({ allowHalfOpen: true }, (socket) => calls.push(socket.resume()));
  onTestFinished(() => {
    for (const socket of calls) socket.destroy();
    agent.close();
  });
  await once(agent.listen(socketPath), "listening");
  const call = (command: string) => {
    const child = spawn(binary, { env: { CNI_COMMAND: command } });
    child.stdin.end("{}");
    return text(child.stdout);
  };
  const added = call("ADD");
  await expect.poll(() => calls).toHaveLength(1);
  expect(JSON.parse(await call("STATUS"))).toMatchObject({ code: 50 });
  calls[0]?.end("\0late");
  expect(await added).toBe("late");
});
