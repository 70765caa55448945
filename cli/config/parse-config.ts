/**
 * Parses the text of a configuration file. The file is a YAML mapping that is flat except for `limits` and `pairKeys`. Every value is
 * text, as on the command line, so that `010`, `no` and `1e3` stay unchanged.
 * Aliases are refused, so that a small file cannot expand, and so are tags and anchors, which would swallow a part of a value.
 *
 * Source: YAML 1.2.2, chapter 10.1 (failsafe schema).
 */
import * as yaml from "yaml";
import { FabricError } from "../../base/errors/index.ts";
import { parseYaml } from "../../base/files/index.ts";
import { nearest } from "./nearest.ts";
import { backupCommandKey } from "./roles.ts";

export interface ConfigEntry {
  /** A flag without its hyphens, or the key of a limit. */
  readonly key: string;
  readonly line: number;
  readonly value: string | readonly string[];
}

export interface Config {
  readonly entries: readonly ConfigEntry[];
  /** The entries under `limits:`. */
  readonly limits: readonly ConfigEntry[];
}

/** These take a list of `KEY=VALUE`, which may be written as a mapping. */
const pairKeys = new Set(["node-meta", "forward", "dns-service-ttl"]);

/** @throws CLI_USAGE with `path` and the line */
export function parseConfig(path: string, text: string): Config {
  const withAdvice = (line: number, why: string) =>
    text.split(/\r\n?|\n/)[line - 1]?.startsWith(`${backupCommandKey}:`) && !why.includes("quotes")
      ? `${why}; put the whole command in single quotes, and double each single quote in it`
      : why;
  const fence = text.split(/\r\n?|\n/).findIndex((line) => line.startsWith("```"));
  if (fence >= 0) throw configError(path, fence + 1, "``` belongs to Markdown; remove these lines");
  // Text copied from a web page can have non-breaking spaces.
  const [document, second] = parseYaml(yaml, text.replaceAll("\u00a0", " "), {
    schema: "failsafe",
    // Earlier releases accept tabs, and the one nested block is not ambiguous with them.
    tolerated: ["TAB_AS_INDENT"],
    fail: (line, why) => configError(path, line, withAdvice(line, why)),
  });
  if (second)
    throw configError(
      path,
      second.lineAt(second.tree.range[0]),
      "a second document starts here; remove the ---",
    );
  const contents = document?.tree.contents;
  if (!document || !contents) return { entries: [], limits: [] };
  const lineOf = (node: unknown) => document.lineAt((node as Partial<yaml.Node> | null)?.range?.[0] ?? 0);
  const toEntry = ({ key, value }: yaml.Pair): ConfigEntry => {
    const line = lineOf(key);
    if (!yaml.isScalar(key)) throw configError(path, line, "expected the name of a flag before the colon");
    const name = String(key.value);
    const textOf = (item: unknown) => {
      if (yaml.isScalar(item) && typeof item.value === "string") return item.value;
      if (item === null) return "";
      throw configError(path, lineOf(item), `${name} takes text or a list of texts`);
    };
    const texts =
      yaml.isMap(value) && pairKeys.has(name)
        ? value.items.map((pair) => `${textOf(pair.key)}=${textOf(pair.value)}`)
        : (yaml.isSeq(value) ? value.items : [value]).map(textOf);
    if (texts.length === 0 || texts.includes(""))
      throw configError(path, line, `${name} has no value; give it one, or remove the line`);
    return { key: name, line, value: yaml.isCollection(value) ? texts : (texts[0] ?? "") };
  };
  if (!yaml.isMap(contents))
    throw configError(path, lineOf(contents), "expected lines such as `http: 127.0.0.1:8500`");
  const block = contents.items.find(({ key, value }) => {
    const name = yaml.isScalar(key) ? String(key.value) : "";
    if (name !== "limits" && yaml.isMap(value) && nearest(name, ["limits"]))
      throw configError(path, lineOf(key), `unknown option ${JSON.stringify(name)}; did you mean limits?`);
    return name === "limits";
  });
  const entries = contents.items.filter((pair) => pair !== block).map(toEntry);
  const limits = block?.value;
  if (limits && !yaml.isMap(limits) && !(yaml.isScalar(limits) && !limits.value))
    throw configError(path, lineOf(block?.key), "limits: expected indented lines such as `sessions: 1000`");
  const config = { entries, limits: yaml.isMap(limits) ? limits.items.map(toEntry) : [] };
  document.value((place) => (place.join() === "limits" ? "unchecked" : "data"));
  return config;
}

export function configError(path: string, line: number, why: string, cause?: unknown): FabricError {
  return new FabricError("CLI_USAGE", `read ${path}, line ${line}: ${why}`, {
    cause,
    details: { path, line },
  });
}

/** Parses the boolean words of YAML 1.1. */
export function switchOf(text: string): boolean | undefined {
  if (/^(?:true|yes|on)$/i.test(text)) return true;
  return /^(?:false|no|off)$/i.test(text) ? false : undefined;
}
