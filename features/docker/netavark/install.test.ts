/** The installed driver as podman runs it: with arguments, and JSON on standard input. */
import { spawnSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { systemClock } from "../../../base/clock/index.ts";
import { CniServer } from "../../../plugins/cni/server.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { Background } from "../../../test/lab/command.ts";
import { installNetavark, type NetavarkInstallOptions, uninstallNetavark } from "./install.ts";

let directory: string;
let options: NetavarkInstallOptions;
let path: string;

beforeEach(() => {
  directory = testDirectory();
  options = {
    socketPath: join(directory, "netavark.sock"),
    pluginDir: join(directory, "lib"),
    version: "1.2.3",
  };
  path = join(options.pluginDir, "heddle");
});

test("the driver sends its arguments and input to the agent", async () => {
  installNetavark(options);
  let received = "";
  const server = await CniServer.listen({
    socketPath: options.socketPath,
    clock: systemClock,
    answer: async (request) => {
      received = Buffer.from(request).toString();
      return { status: 0, stdout: "the answer" };
    },
  });
  const call = new Background(["sh", "-c", `printf '{}' | ${path} setup /run/netns/c1`]);
  expect([await call.ended, call.stdout]).toEqual([0, "the answer"]);
  expect(received).toBe("setup\0/run/netns/c1\0\0{}");
  await server.close();
});

test("without an agent it returns its versions, and explains what to do for other calls", () => {
  installNetavark(options);
  const call = (...args: string[]) => {
    const { status, stdout } = spawnSync(path, args, { input: "{}", encoding: "utf8" });
    return [status, JSON.parse(stdout)];
  };
  expect(call("info")).toEqual([0, { version: "1.2.3", api_version: "1.0.0" }]);
  expect(call("setup", "/run/netns/c1")).toEqual([
    1,
    { error: expect.stringContaining("it is not running; start it with `heddle up`") },
  ]);
});

test("install and uninstall are idempotent, and keep a file of another program", () => {
  expect(installNetavark({ ...options, dryRun: true })).toEqual([{ kind: "write", path }]);
  expect(installNetavark(options)).toEqual([{ kind: "write", path }]);
  expect(installNetavark(options)).toEqual([{ kind: "keep", path }]);
  expect(uninstallNetavark(options)).toEqual([{ kind: "remove", path }]);
  expect(uninstallNetavark(options)).toEqual([]);
  expect(readdirSync(options.pluginDir)).toEqual([]);
  writeFileSync(path, "#!/bin/sh");
  for (const act of [installNetavark, uninstallNetavark])
    expect(() => act(options)).toThrow(expect.objectContaining({ code: "CNI_FILE_FOREIGN" }));
});
