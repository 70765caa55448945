/**
 * File names of Heddle's network lists. containerd, CRI-O and kubelet's runtimes use the first configuration of
 * the directory, sorted by name in byte order. podman and nerdctl select by the name inside the file.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { networkNameIn } from "./network-list.ts";

/** By preference; each name sorts before the previous one. */
const mainNames = ["10-heddle.conflist", "00-heddle.conflist", "0-heddle.conflist"] as const;
export const [usualName] = mainNames;
const ownName = /^(10|00|0)-heddle\.conflist$|^20-heddle-.+\.conflist$/;
export const configuration = /\.(conflist|conf|json)$/;

export interface ForeignList {
  readonly path: string;
  /** Name of the network. */
  readonly name: string;
}

/** The list for containers that request no specific network: the existing one, else the usual name. */
export function mainFileName(confDir: string): string {
  return filesIn(confDir).find((file) => (mainNames as readonly string[]).includes(file)) ?? usualName;
}

/** The name with which the main list sorts before all other plugins' lists, if there is one. */
export function firstFileName(confDir: string): string {
  const [first] = othersIn(confDir);
  return (
    mainNames.find((name) => first === undefined || name < first) ??
    mainNames[mainNames.length - 1] ??
    usualName
  );
}

export function furtherFileName(network: string): string {
  return `20-heddle-${network}.conflist`;
}

/** Files in the directory with a name that Heddle uses. */
export function ownFileNames(confDir: string): readonly string[] {
  return filesIn(confDir).filter((file) => ownName.test(file));
}

/** The lists of further networks. */
export function furtherFileNames(confDir: string): readonly string[] {
  return ownFileNames(confDir).filter((file) => file.startsWith("20-"));
}

/** Lists of other plugins that sort before Heddle's, so that runtimes use them instead. */
export function listsBefore(confDir: string): readonly ForeignList[] {
  const main = mainFileName(confDir);
  return othersIn(confDir)
    .filter((file) => file < main)
    .map((file) => {
      const path = join(confDir, file);
      return { path, name: nameIn(path) ?? "" };
    });
}

function othersIn(confDir: string): readonly string[] {
  return filesIn(confDir).filter((file) => {
    if (ownName.test(file) || !configuration.test(file)) return false;
    return nameIn(join(confDir, file)) !== undefined;
  });
}

/** Also undefined for an unreadable file, which runtimes skip, too. */
function nameIn(path: string): string | undefined {
  try {
    return networkNameIn(readFileSync(path));
  } catch {
    return undefined;
  }
}

/** Sorted in byte order, as in runtimes. */
function filesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory, { withFileTypes: true })
      .filter((entry) => !entry.isDirectory())
      .map(({ name }) => name)
      .toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  } catch {
    return [];
  }
}
