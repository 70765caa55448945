/** docs/reference/problems.md: the comments of `base/problems/codes/`, with the traits of each code. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { traitsOf } from "../../../base/problems/index.ts";
import { sightOf } from "../../../features/tenants/server/problem-table.ts";
import { projectRoot } from "../../rules/source-files.ts";
import { document, table } from "../markdown.ts";

const sections = { servers: "Servers", nodes: "Nodes", host: "Hosts", processes: "Processes" };

export function page(): string {
  return document("Problems", "`base/problems/codes/`", [
    "Each problem in the JSON of `heddle status` and `heddle status --fabric` has one of these codes. Programs should read the code, because the words of `summary` and `fix` can change. A later release may add codes.",
    'One cause is one problem: while a machine has a problem of the column "explained by", `heddle status --fabric` leaves out its consequence there.',
    "The last column says what [`heddle tenant show`](status.md#problems-of-a-tenant) lists if a server or a node of the operator has the problem: nothing, the tenant's own entries that have it, or a fixed sentence if that node runs containers or services of the tenant. A tenant sees the problems of its own machines in full.",
    ...Object.entries(sections).flatMap(([file, title]) => section(file, title)),
  ]);
}

function section(file: string, title: string): string[] {
  const source = readFileSync(join(projectRoot, `base/problems/codes/${file}.ts`), "utf8");
  const [, header = "", declarations = ""] = /\/\*\* ([^\n]*) \*\/\nexport const(.*)/s.exec(source) ?? [];
  const rows = [
    ...declarations.matchAll(/(?:\/\*\*([^/]*(?:[^*]\/[^/]*)*?)\*\/\s*)?^ {2}"?([\w-]+)"?: \{/gm),
  ].map(([, comment, code = ""]) => {
    if (!comment) throw new Error(`base/problems/codes/${file}.ts: give ${code} a comment`);
    const causes = traitsOf(code).explainedBy ?? [];
    const meaning = comment.replace(/\s*\n *\*?/g, "").trim();
    return [`\`${code}\``, meaning, causes.map((cause) => `\`${cause}\``).join(", "), forTenants(code)];
  });
  return [`## ${title}`, header, table(["code", "meaning", "explained by", "a tenant sees"], rows)];
}

function forTenants(code: string): string {
  const sight = sightOf(code);
  if (sight.kind === "node") return `"${sight.summary}"`;
  return sight.kind === "own" ? "its own entries" : "nothing";
}
