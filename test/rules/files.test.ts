/** Checks the length, header, name and contents of source files. */
import { describe, expect, test } from "vitest";
import { listFiles, productFiles, sourceFiles } from "./source-files.ts";

const medianMax = 130;

function lines(text: string): number {
  return text.split("\n").length - 1;
}

describe("files", () => {
  test(`the median source file is at most ${medianMax} lines`, () => {
    const lengths = productFiles().map(({ text }) => lines(text));
    lengths.sort((a, b) => a - b);
    expect(lengths[Math.floor(lengths.length / 2)]).toBeLessThanOrEqual(medianMax);
  });

  test("every module starts with a header that states its purpose", () => {
    const bare = sourceFiles().filter(({ path, text }) => {
      const body = text.replace(/^#!.*\n/, "");
      return !(path.endsWith(".test.ts") ? /^(\/\*\*|import)/ : /^\/\*\*/).test(body);
    });
    expect(bare.map(({ path }) => path)).toEqual([]);
  });

  test("file names state a concept and are in lower case", () => {
    const vague = /(^|\/)(utils?|helpers?|common|misc|manager)(\.ts|\/)/;
    expect(
      sourceFiles()
        .map(({ path }) => path)
        .filter((path) => vague.test(path)),
    ).toEqual([]);
    expect(
      sourceFiles()
        .map(({ path }) => path)
        .filter((path) => /[A-Z]/.test(path.split("/").pop() ?? "")),
    ).toEqual([]);
  });

  test("only `files` creates directories recursively", () => {
    // The build creates its directory inside the project, before the product is loaded.
    const others = productFiles().filter(
      ({ path, text }) => path !== "cli/bundle/build.ts" && /\bmkdir(Sync)?\([^)]*recursive/.test(text),
    );
    expect(others.map(({ path }) => path)).toEqual([]);
  });

  test("every TLS client of a foreign server takes its trust from `tlsTrust`", () => {
    const connects =
      /\b(connectTls|requestHttps|HttpsAgent|createSsl)\b|import\("node:tls"\)|Module\("node:https"\)/;
    // Heddle's own servers are verified by the fabric's authority. HTTP probes get their socket, and etcd's
    // client gets its context, from the connection.ts beside them.
    const exempt = [
      "control/grpc/grpc-client.ts",
      "health/probes/http-probe.ts",
      "store/etcd/grpc-sockets.ts",
    ];
    const others = productFiles().filter(({ text }) => connects.test(text) && !text.includes("tlsTrust("));
    expect(others.map(({ path }) => path).toSorted()).toEqual(exempt);
  });

  test("every HTTP/2 session outlives its streams", () => {
    const opens = /import \{[^}]*\b(connect|create(Secure)?Server)\b[^}]*\} from "node:http2"/;
    const users = productFiles().filter(({ text }) => opens.test(text));
    expect(users).not.toEqual([]);
    expect(users.filter(({ text }) => !text.includes("outliveStreams(")).map(({ path }) => path)).toEqual([]);
  });

  test("no file contains conflict markers, even reformatted ones", () => {
    const marks = /^[| ]*(?:<{7}|>{7}|(?:> ){6}>)(?: |$)/m;
    const found = listFiles().filter(({ text }) => marks.test(text));
    expect(found.map(({ path }) => path)).toEqual([]);
  });

  test("no file has reminders, skipped tests or disabled type checks", () => {
    const later = new RegExp(`\\b(TO${""}DO|FIX${""}ME|X${""}XX)\\b|\\.(skip|only)\\(|@ts-(ignore|nocheck)`);
    const found = sourceFiles().filter(
      ({ path, text }) => path !== "test/rules/files.test.ts" && later.test(text),
    );
    expect(found.map(({ path }) => path)).toEqual([]);
  });

  test("locks every package without naming where it came from, those of other platforms included", () => {
    // A registry that lacks one of them makes npm leave it out of the lock file, and `npm ci` then refuses to install.
    const text = listFiles().find(({ path }) => path === "package-lock.json")?.text ?? "{}";
    const { packages } = JSON.parse(text) as { packages: Record<string, { optionalDependencies?: object }> };
    const optional = Object.values(packages).flatMap((each) => Object.keys(each.optionalDependencies ?? {}));
    expect(optional.filter((name) => !packages[`node_modules/${name}`])).toEqual([]);
    expect(text).not.toContain('"resolved"');
  });
});
