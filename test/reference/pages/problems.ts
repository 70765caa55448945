/** docs/reference/problems.md: the comments of the declared problems, with the traits of each code. */
import { traitsOf } from "../../../base/problems/index.ts";
import "../../declared-features.ts";
import { type DeclaredCode, declaredCodes } from "../declared-codes.ts";
import { document, table } from "../markdown.ts";

const sections = {
  servers: "Servers",
  etcd: "etcd",
  recovery: "Backups and recovery",
  links: "Links",
  nodes: "Nodes",
  containers: "Containers",
  paths: "Paths",
  bgp: "BGP",
  host: "Hosts",
  processes: "Processes",
};

export function page(): string {
  const all = declaredCodes("problems");
  const below = (start: string) => all.filter(({ path }) => path.startsWith(start));
  return document("Problems", "`base/problems/codes/` and `features/*/declared.ts`", [
    "Each problem in the JSON of `heddle status` and `heddle status --fabric` has one of these codes. Programs should read the code, because the words of `summary` and `fix` can change. A later release may add codes.",
    'One cause is one problem: while a machine has a problem of the column "explained by", `heddle status --fabric` leaves out its consequence there.',
    "The last column says what [`heddle tenant show`](../operations/monitoring.md#problems-of-a-tenant) lists if a server or a node of the operator has the problem: the tenant's own entries that have it, or a fixed sentence if that node runs containers or services of the tenant. If the column is empty, the tenant sees nothing. A tenant sees the problems of its own machines in full.",
    ...Object.entries(sections).flatMap(([file, title]) => {
      const codes = below(`base/problems/codes/${file}.ts`);
      return [`## ${title}`, codes[0]?.header.trim() ?? "", tableOf(codes)];
    }),
    "## Features",
    "The problems of single features, such as Docker, policies and routes, and those that only `heddle status --fabric` finds.",
    tableOf(below("features/")),
  ]);
}

function tableOf(codes: readonly DeclaredCode[]): string {
  const rows = codes.map(({ code, comment, path }) => {
    if (!comment) throw new Error(`${path}: give ${code} a comment`);
    const { explainedBy = [], effect, forOwner } = traitsOf(code);
    const sights = [...(effect ? [`"${effect}"`] : []), ...(forOwner ? ["its own entries"] : [])];
    const meaning = comment.replace(/\s*\n *\*?/g, "").trim();
    return [`\`${code}\``, meaning, explainedBy.map((cause) => `\`${cause}\``).join(", "), sights.join(", ")];
  });
  return table(["code", "meaning", "explained by", "a tenant sees"], rows);
}
