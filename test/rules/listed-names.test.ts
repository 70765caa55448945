/**
 * Compares the lists in the hand-written pages of the manual with the source, in both directions. A list is the first column of
 * the tables on a page, or in one of its sections.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import * as source from "../reference/source-names.ts";
import { projectRoot } from "./source-files.ts";

interface List {
  readonly what: string;
  /** Below `docs/`. */
  readonly page: string;
  readonly heading?: string;
  readonly inSource: () => readonly string[];
  /** A search that finds fewer names is broken. */
  readonly namesMin: number;
  /** Converts a name on the page to its form in the source. */
  readonly normalize?: (name: string) => string;
}

const lists: readonly List[] = [
  {
    what: "kinds of problems",
    page: "operations/monitoring.md",
    heading: "Problems of the fabric",
    inSource: source.problemKinds,
    namesMin: 10,
  },
  {
    what: "status rows",
    page: "operations/monitoring.md",
    heading: "Rows of `heddle status`",
    inSource: source.statusRows,
    namesMin: 45,
  },
  {
    what: "checks of the doctor",
    page: "operations/monitoring.md",
    heading: "Checks of `heddle doctor`",
    inSource: source.doctorChecks,
    namesMin: 14,
  },
  {
    what: "hops",
    page: "operations/troubleshooting.md",
    heading: "Hops of `heddle trace`",
    inSource: source.traceHops,
    namesMin: 18,
  },
  {
    what: "nftables tables",
    page: "reference/kernel.md",
    heading: "nftables tables",
    inSource: source.nftTables,
    namesMin: 5,
    normalize: (name) => name.replace(/^(?:inet|bridge) /, ""),
  },
  {
    what: "interfaces",
    page: "reference/kernel.md",
    heading: "Interfaces",
    inSource: source.interfaceNames,
    namesMin: 6,
    normalize: (name) => name.replace("…", ""),
  },
  {
    what: "routing tables",
    page: "reference/kernel.md",
    heading: "Routing tables",
    inSource: source.routingTables,
    namesMin: 3,
  },
  {
    what: "priorities of routing rules",
    page: "reference/kernel.md",
    heading: "Routing rules",
    inSource: source.rulePriorities,
    namesMin: 4,
  },
  {
    what: "sysctls",
    page: "reference/kernel.md",
    heading: "Sysctls",
    inSource: source.sysctls,
    namesMin: 12,
    normalize: (name) => name.replace(/^.*\./, ""),
  },
  {
    what: "environment variables",
    page: "guides/configuration.md",
    heading: "Environment variables",
    inSource: source.environmentVariables,
    namesMin: 30,
  },
  {
    what: "keys of metadata",
    page: "guides/services.md",
    heading: "Metadata, labels and annotations",
    inSource: source.metadataKeys,
    namesMin: 40,
    normalize: (name) => name.replace(/KEY$/, ""),
  },
  {
    what: "Docker labels of services",
    page: "guides/docker.md",
    heading: "Services",
    // The label `heddle.service` sets the field `name`, and `heddle.meta.KEY` is no fixed field.
    inSource: () => [...source.dockerFields("plainFields"), "meta"],
    namesMin: 6,
    normalize: (name) => (/^heddle\.(\w+)/.exec(name)?.[1] ?? "name").replace("service", "name"),
  },
  {
    what: "Docker labels of checks",
    page: "guides/docker.md",
    heading: "Checks",
    inSource: () => source.dockerFields("checkFields"),
    namesMin: 12,
  },
];

/** Returns the code spans with which the rows of tables begin, such as `a` and `b` of "| `a`, `b` | … |". */
function namesOn(page: string, heading: string | undefined): string[] {
  const text = readFileSync(join(projectRoot, "docs", page), "utf8");
  const section = heading ? text.split(/^## /m).find((each) => each.startsWith(`${heading}\n`)) : text;
  const cells = section?.match(/(?<=^\| )`[^`]+`(?:, `[^`]+`)*/gm) ?? [];
  return cells.flatMap((cell) => cell.slice(1, -1).split("`, `"));
}

test.each(lists)("$page lists exactly the $what of the source", (list) => {
  const { page, heading, inSource, namesMin, normalize = (name) => name } = list;
  const found = new Set(inSource());
  const listed = new Set(namesOn(page, heading).map(normalize));
  expect(found.size, "names found in the source").toBeGreaterThanOrEqual(namesMin);
  expect({
    missingOnPage: [...found].filter((name) => !listed.has(name)),
    missingInSource: [...listed].filter((name) => !found.has(name)),
  }).toEqual({ missingOnPage: [], missingInSource: [] });
});

test("reference/kernel.md names exactly the nftables tables of the source", () => {
  const text = readFileSync(join(projectRoot, "docs/reference/kernel.md"), "utf8");
  expect(new Set(text.match(/(?<=`(?:inet|bridge) )\w+(?=`)/g))).toEqual(new Set(source.nftTables()));
});
