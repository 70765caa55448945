/** Runs on a copy of the project, so that the tests can edit its sources. */

import { spawnSync } from "node:child_process";
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ApiClient } from "../../api/index.ts";
import { Background, ready, tryRun } from "../../test/lab/command.ts";
import { recordLoadedCode } from "../../test/lab/loaded-code.ts";
import { productFiles, projectRoot } from "../../test/rules/source-files.ts";
import { bundle } from "./build.ts";
import { type Input, isCurrent, readInput } from "./inputs.ts";

const root = mkdtempSync(join(tmpdir(), "heddle-bundle-"));
const current = join(root, "dist/current");
const program = join(root, "cli/root-command.ts");
const bundledAt = new Date(2020, 0);
/** If one of these fails below, load the module by `await import(…)` where it is used, or move it out of the shared file. */
const lightCommands = [
  "kv put a b",
  "kv get a",
  "status",
  "network ls",
  "policy ls",
  "ipam show",
  "node ls",
  "service ls",
  "wait",
];
const heavyBuiltins = /^(crypto|tls|http2|worker_threads|internal\/deps\/undici\/undici)$/;
const withPattern = `/v1/catalog/nodes?filter=${encodeURIComponent('Node matches "^n"')}`;
const heddle = (...args: string[]) => tryRun([join(root, "cli/heddle"), ...args]);

beforeAll(async () => {
  for (const folder of new Set(productFiles().map(({ path }) => path.split("/")[0] ?? "")))
    cpSync(join(projectRoot, folder), join(root, folder), { recursive: true });
  cpSync(join(projectRoot, "package.json"), join(root, "package.json"));
  symlinkSync(join(projectRoot, "node_modules"), join(root, "node_modules"));
  replaceIn(join(root, "cli/commands/status.ts"), /^export async function status.*$/m, "$& throwsHere();");
  utimesSync(program, bundledAt, bundledAt);
  await bundle(root);
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

describe("the bundle", () => {
  test("runs while its sources are unchanged", () => {
    unnoticed(program, "Container", "Cpntainer");
    expect(heddle("--help").stdout).toContain("Container networking");
    unnoticed(program, "Cpntainer", "Container");
  });

  // Stands before the tests that change sources: a new modification time makes the launcher load `crypto`, to compare digests.
  test("loads no heavy module for a command that asks the API, and compiles it only once", async () => {
    await startServer();
    const loadedBy = (line: string) => {
      const { env, read } = recordLoadedCode(root);
      const command = [join(root, "cli/heddle"), ...line.split(" "), "--run-dir", join(root, "run")];
      const { stderr } = tryRun(command, { env });
      expect(stderr).toMatch(/^$|throwsHere/);
      return read();
    };
    for (const line of lightCommands) {
      const { sources, builtins } = loadedBy(line);
      expect(builtins).toContain("fs");
      expect(
        builtins.filter((name) => heavyBuiltins.test(name)),
        line,
      ).toEqual([]);
      expect(
        sources.filter((path) => /^node_modules\/(?!commander\/)/.test(path)),
        line,
      ).toEqual([]);
    }
    expect(loadedBy("kv get a")).toMatchObject({ compiled: [], builtins: expect.arrayContaining(["http"]) });
  });

  test("never runs after a source changed", () => {
    replaceIn(program, "Container networking", "Changed  networking");
    expect(heddle("--help").stdout).toContain("Changed  networking");
    replaceIn(program, "Changed  networking", "Container networking");
  });

  test("never runs a command after a source changed that it loads on demand", () => {
    const source = join(root, "cli/connection.ts");
    const text = readFileSync(source);
    onTestFinished(() => writeFileSync(source, text));
    replaceIn(source, "give both or none", "give both or neither");
    expect(heddle("kv", "get", "x", "--http", "https://127.0.0.1:1", "--client-key", "k").stderr).toContain(
      "give both or neither",
    );
  });

  test("compares only the sources that a command can run, including those of its threads", () => {
    const comparedBy = (command: string) =>
      (JSON.parse(readFileSync(join(current, `inputs/${command}.json`), "utf8")) as Input[]).map(
        ([path]) => path,
      );
    expect(comparedBy("kv")).toEqual(expect.arrayContaining(["cli/commands/kv.ts", "cli/bundle/launch.ts"]));
    expect(comparedBy("kv").length).toBeLessThan(350);
    expect(comparedBy("render")).toContain("render/evaluate/module-thread.ts");
  });

  test("runs through a link to the launcher or to its folder, and by a relative path", () => {
    mkdirSync(join(root, "links/cli"), { recursive: true });
    mkdirSync(join(root, "folder"));
    symlinkSync(join(root, "cli/heddle"), join(root, "links/cli/heddle"));
    symlinkSync(join(root, "cli"), join(root, "folder/cli"));
    for (const path of [
      "cli/heddle",
      "./cli/heddle",
      "links/cli/heddle",
      "folder/cli/heddle",
      "folder/cli/../cli/heddle",
    ])
      expect(tryRun(["env", "-C", root, path, "version"])).toMatchObject({ status: 0, stderr: "" });
  });

  test("is current when only modification times changed, unless checked with byTimes", () => {
    utimesSync(program, new Date(), new Date(0));
    expect(isCurrent(root, current)).toBe(true);
    expect(isCurrent(root, current, { byTimes: true })).toBe(false);
  });

  test("finds the Node modules that are loaded on demand", () => {
    const { stderr } = heddle("kv", "get", "x", "--http", "https://127.0.0.1:1");
    expect(stderr).toMatch(/^heddle: .*ECONNREFUSED.*\n$/);
  });

  test("contains the error codes without their comments", () => {
    const code = globSync(`${chunksFolder()}/*.cjs`)
      .map((path) => readFileSync(path, "utf8"))
      .join("");
    expect(/ADDR_INVALID_IP:\{[^{}]*\},ADDR_INVALID_MAC/.test(code)).toBe(true);
  });

  test("contains only the zod locale that is used", () => {
    const sources: readonly string[] = JSON.parse(readFileSync(join(current, "sources.json"), "utf8"));
    expect(sources.filter((path) => path.includes("/zod/v4/locales/")).map((path) => basename(path))).toEqual(
      ["en.js"],
    );
  });

  test("is not current when a source or the bundle itself is missing", () => {
    const error = join(root, "cli/exit.ts");
    const text = readFileSync(error);
    rmSync(error);
    expect(isCurrent(root, current)).toBe(false);
    writeFileSync(error, text);
    expect(isCurrent(root, current)).toBe(true);
    expect(isCurrent(root, join(root, "dist/none"))).toBe(false);
  });

  test("is not current when a missing input appears", () => {
    const bundle = mkdtempSync(join(root, "bundle-"));
    writeFileSync(join(bundle, "inputs.json"), JSON.stringify([readInput(root, "later.json").input]));
    expect(isCurrent(root, bundle)).toBe(true);
    writeFileSync(join(root, "later.json"), "{}");
    expect(isCurrent(root, bundle)).toBe(false);
  });

  test("shows source locations in stack traces", () => {
    const lines = readFileSync(join(root, "cli/commands/status.ts"), "utf8").split("\n");
    const line = lines.findIndex((each) => each.includes("throwsHere")) + 1;
    const { stderr } = heddle("status", "--run-dir", root);
    expect(stderr).toContain("throwsHere is not defined");
    expect(stderr).toMatch(new RegExp(`at .*status.*/cli/commands/status\\.ts:${line}\\b`));
  });

  test("reads the map of a chunk once for a burst of stack traces", () => {
    const script = `
      const fs = require("node:fs"), read = fs.readFileSync, chunk = require.resolve(process.argv[1]);
      let reads = 0;
      fs.readFileSync = (path, ...rest) => ((reads += String(path).endsWith(".map")), read(path, ...rest));
      require(chunk);
      const frame = { getFileName: () => chunk, getLineNumber: () => 1, getColumnNumber: () => 1 };
      for (let i = 0; i < 100; i++) Error.prepareStackTrace(new Error(), [frame, frame]);
      console.log(reads);`;
    const { stdout } = spawnSync(process.execPath, ["-e", script, join(chunksFolder(), "launch.cjs")]);
    expect(String(stdout)).toBe("1\n");
  });

  test("runs a server, whose disk thread and regular expressions are bundled too", async () => {
    const api = await startServer();
    expect(await api.exchange("GET", withPattern)).toMatchObject({ status: 200 });
  });

  test("has only files with a digest in their path, apart from those that a process reads at its start", () => {
    const plain = readdirSync(current).filter((name) => !/^[0-9a-f]{16}$/.test(name));
    expect(plain.filter((name) => !/^inputs|\.json$/.test(name))).toEqual(["heddle.cjs"]);
  });

  test("never gives a process the files of the next release", async () => {
    const api = await startServer();
    await api.exchange("GET", "/v1/catalog/nodes?filter=Node==n");
    const folder = chunksFolder();
    const next = join(current, "0123456789abcdef");
    renameSync(folder, next);
    onTestFinished(() => renameSync(next, folder));
    expect(String((await api.exchange("GET", withPattern)).body)).toContain("files were replaced");
  });

  test("tells the operator to restart when an upgrade has removed a chunk before its first use", async () => {
    const api = await startServer();
    const [chunk = ""] = globSync(`${chunksFolder()}/create-api-*.cjs`);
    renameSync(chunk, `${chunk}.old`);
    onTestFinished(() => renameSync(`${chunk}.old`, chunk));
    const { status, body } = await api.exchange("GET", "/v1/catalog/nodes");
    expect(status).toBe(500);
    expect(String(body)).toContain("files were replaced after this process started; restart it");
  });

  test("is rebuilt only after a change, and keeps the previous bundle for running processes", async () => {
    const made = () => readdirSync(join(root, "dist")).filter((name) => name !== "current");
    await bundle(root);
    const first = made();
    await bundle(root);
    expect(made()).toEqual(first);
    for (const text of ["One", "Two"]) {
      replaceIn(program, /Container networking|One|Two/, text);
      await bundle(root);
      expect(heddle("--help").stdout).toContain(text);
      expect(made()).toHaveLength(2);
    }
    expect(made().filter((id) => first.includes(id))).toEqual([]);
  });
});

/** The server stops with the test. */
async function startServer(): Promise<ApiClient> {
  const places = ["--run-dir", join(root, "run"), "--data-dir", join(root, "data")];
  const listen = ["--http", "127.0.0.1:0", "--grpc", "127.0.0.1:0", "--insecure"];
  const server = new Background([join(root, "cli/heddle"), "server", ...places, ...listen, "--json"]);
  onTestFinished(async () => expect(await server.stop(20_000)).toBe(0));
  await ready(server, 60_000);
  return new ApiClient({ kind: "unix", path: join(root, "run/server.sock") });
}

/** Returns the folder of the chunks, which is named after their digest. */
function chunksFolder(): string {
  return join(current, readdirSync(current).find((name) => /^[0-9a-f]{16}$/.test(name)) ?? "");
}

function replaceIn(file: string, from: string | RegExp, to: string): void {
  const text = readFileSync(file, "utf8");
  expect(text).toMatch(from);
  writeFileSync(file, text.replace(from, to));
}

/** An edit that keeps the file's length. */
function unnoticed(file: string, from: string, to: string): void {
  replaceIn(file, from, to);
  utimesSync(file, bundledAt, bundledAt);
}
