/** docs/reference/errors.md: the comments of the declared errors, with the statuses that the product gives each code. */
import { relative } from "node:path";
import { httpStatusOf } from "../../../api/http/error-status.ts";
import { type ErrorCode, FabricError } from "../../../base/errors/index.ts";
import { exitStatusOf } from "../../../cli/exit.ts";
import { cniErrorNumbers } from "../../../plugins/cni/answer.ts";
import { failureAnswer } from "../../../plugins/cni/failure.ts";
import "../../declared-features.ts";
import { type DeclaredCode, declaredCodes } from "../declared-codes.ts";
import { document, table } from "../markdown.ts";

const cniMeanings: Readonly<Record<keyof typeof cniErrorNumbers, string>> = {
  incompatibleVersion: "version not supported, or a verb that the version does not have",
  unsupportedField: "unsupported field, such as an `ipam.type` of another plugin",
  unknownContainer: "unknown container, or its namespace has ended",
  invalidEnvironment: "a `CNI_` variable is missing or invalid",
  inputOutput: "standard input cannot be read",
  undecodable: "standard input cannot be decoded",
  invalidConfiguration: "invalid configuration, or an unknown network",
  invalidNetns: "the namespace is the host's own",
  tryAgainLater: "try again later: no agent, no server when one is needed, too many calls, or a timeout",
  unavailable: "cannot add containers now (`STATUS`)",
  limitedConnectivity: "not used by Heddle",
  failed: "any other failure",
  poolExhausted: "the pool is exhausted",
  addressTaken: "the requested address is in use, reserved or outside the pool",
  endpointExists: "the interface is attached with other parameters",
  endpointDrifted: "the attachment differs from the runtime's result or the agent's journal (`CHECK`)",
  portTaken: "a published port belongs to another container",
};

export function page(): string {
  const byModule = Map.groupBy(declaredCodes("errors"), ({ code }) =>
    code.slice(0, code.indexOf("_")).toLowerCase(),
  );
  return document("Errors", "`base/errors/codes/` and `features/*/declared.ts`", [
    "Every error has a code. Its message names the operation, the cause and what to do. Commands print `cannot`, the message and the code; `--json` has the last two as fields. The routes under `/v1/heddle/` return it in the response body; Consul's routes return only the message.",
    "Unless an entry ends with other numbers, an HTTP response with this error has status 500, a command exits with status 1, and the CNI plugin returns [number](#cni-error-numbers) 100. [limits.md](limits.md) has the values of the limits.",
    ...[...byModule]
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([module, codes]) => moduleSection(module, codes)),
    "## CNI error numbers",
    "The container runtime receives an error number of the CNI specification, and the code in `details`. Numbers from 100 are Heddle's own.",
    table(
      ["number", "meaning"],
      Object.entries(cniErrorNumbers).map(([name, number]) => [
        String(number),
        cniMeanings[name as keyof typeof cniErrorNumbers],
      ]),
    ),
  ]);
}

/** The first word of a code names its section, whose header is the first one that such a code has. */
function moduleSection(module: string, codes: readonly DeclaredCode[]): string[] {
  return [
    `## ${module}`,
    markdownOf(codes.find(({ header }) => header)?.header ?? ""),
    ...codes.flatMap(({ code, comment, path }) => {
      const [cause, fix] = markdownOf(comment).split(/\sFix: /);
      if (!cause || !fix) throw new Error(`${path}: give ${code} a comment with its cause and "Fix: …"`);
      const parts = [cause.trim(), `**Fix:** ${fix}`, statusesOf(code as ErrorCode)].filter(Boolean);
      const hasParagraphs = parts.some((part) => part.includes("\n"));
      return [`### ${code}`, parts.join(hasParagraphs ? "\n\n" : " ")];
    }),
  ];
}

/** Joins the lines of each paragraph and list item, and links the paths of the manual's pages. */
function markdownOf(comment: string): string {
  return comment
    .replace(/^ *\* ?/gm, "")
    .trim()
    .replace(/(?<!\n)\n(?!\n|- ) */g, " ")
    .replace(
      /\bdocs\/[\w/-]+\/([\w-]+\.md)/g,
      (path, name) => `[${name}](${relative("docs/reference", path)})`,
    );
}

function statusesOf(code: ErrorCode): string {
  const error = new FabricError(code, "");
  const http = httpStatusOf(error);
  const exit = exitStatusOf(error);
  const cni: number = JSON.parse(failureAnswer("1.1.0", error).stdout).code;
  const unusual = [
    ...(http === 500 ? [] : [`HTTP ${http}`]),
    ...(exit === 1 ? [] : [`exit ${exit}`]),
    ...(cni === cniErrorNumbers.failed ? [] : [`CNI ${cni}`]),
  ];
  return unusual.length > 0 ? `(${unusual.join(", ")})` : "";
}
