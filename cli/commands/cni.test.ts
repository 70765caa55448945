/** The installation commands of the three plugins, repeated as after an upgrade. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { defineCni } from "../definitions/cni.ts";
import { defineDocker } from "../definitions/docker.ts";
import { defineNetavark } from "../definitions/netavark.ts";

let directory: string;
let notes: string;

beforeEach(() => {
  directory = testDirectory();
  notes = "";
  vi.spyOn(process.stdout, "write").mockReturnValue(true);
  vi.spyOn(process.stderr, "write").mockImplementation((text) => {
    notes += String(text);
    return true;
  });
});

afterEach(() => vi.restoreAllMocks());

async function install(plugin: string, ...options: readonly string[]): Promise<void> {
  const program = new Command().exitOverride();
  for (const define of [defineCni, defineDocker, defineNetavark]) define(program);
  const places =
    plugin === "cni"
      ? ["--no-verify", "--bin-dir", directory, "--conf-dir", join(directory, "net.d")]
      : ["--plugin-dir", directory];
  await program.parseAsync([plugin, "install", ...places, ...options], { from: "user" });
}

/** Returns the file, the name, the network and the newest version of each list. */
function lists(): readonly string[] {
  return readdirSync(join(directory, "net.d")).map((file) => {
    const { name, plugins, cniVersions } = JSON.parse(readFileSync(join(directory, "net.d", file), "utf8"));
    return `${file} ${name} ${plugins[0].network} ${cniVersions.at(-1)}`;
  });
}

test("`cni install` keeps the earlier options, and each can be taken back", async () => {
  await install("cni", "--network", "shop", "--name", "web", "--with-status", "--also", "blue");
  await install("cni");
  expect(lists()).toEqual(["10-heddle.conflist web shop 1.1.0", "20-heddle-blue.conflist blue blue 1.1.0"]);
  await install("cni", "--no-with-status");
  expect(lists()).toEqual(["10-heddle.conflist web shop 1.0.0", "20-heddle-blue.conflist blue blue 1.0.0"]);
  await install("cni", "--network", "default", "--no-also");
  expect(lists()).toEqual(["10-heddle.conflist heddle default 1.0.0"]);
});

test.each([
  ["cni", "heddle", "cni.sock"],
  ["netavark", "heddle", "netavark.sock"],
  ["docker", "heddle.spec", "docker.sock"],
])(
  "`%s install` keeps the earlier run directory, and says how to change it",
  async (plugin, file, socket) => {
    const content = () => readFileSync(join(directory, file), "utf8");
    await install(plugin, "--run-dir", "/run/zwölf.sock.d");
    await install(plugin);
    expect(content()).toContain(`/run/zwölf.sock.d/${socket}`);
    expect(notes).toContain("`--run-dir /run/heddle` restores the default");
    await install(plugin, "--run-dir", "/run/heddle");
    expect(content()).toContain(`/run/heddle/${socket}`);
  },
);
