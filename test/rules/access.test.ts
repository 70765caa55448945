/** Routes reach the registry only through the views of api/access, which apply the rights of the request's token. */
import { expect, test } from "vitest";
import { productFiles } from "./source-files.ts";

const routes = productFiles().filter(({ path }) =>
  /^api\/(routes|heddle)\/|^features\/.*\/routes\.ts$/.test(path),
);

function using(pattern: RegExp): string[] {
  return routes.filter(({ text }) => pattern.test(text)).map(({ path }) => path);
}

test("no route names the unguarded registry, the store or unlimited rights", () => {
  const unguarded =
    /^import [^;]*\b(Registry(Reads|Writes|Writer)?|Store|ServerBackends|ApiOptions|AgentState|openAgent|allRights|everybody)\b/m;
  expect(using(unguarded), "use context.reads(call), context.writes(call) or context.agentOf(call)").toEqual(
    [],
  );
});

test("only event streams read the log of changes, which they filter by rights", () => {
  expect(using(/\.changesAfter\(/)).toEqual(["api/heddle/event-stream.ts"]);
});
