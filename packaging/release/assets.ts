/** The files of a release, and the state of the repository from which one may be made. Pure. */
import { matchesGlob } from "node:path";
import { type Architecture, architectures } from "../architecture.ts";
import { versionOf } from "../debian.ts";

export const checksumsFile = "SHA256SUMS";
export const componentsFile = "heddle.cdx.json";
export const signingKeyFile = "heddle-signing-key.asc";
export const tarballOf = (version: string) => `heddle-${version}.tgz`;
/** Helm would give the chart the name of the tarball. */
export const chartOf = (version: string) => `heddle-chart-${version}.tgz`;
export const imageOf = (version: string, { debian }: Architecture) =>
  `heddle-image-${version}-${debian}.tar.gz`;

/** Returns a pattern for each file that a release must have, and that is not among these. */
export function missingAssets(version: string, names: readonly string[]): string[] {
  const packaged = versionOf(version);
  const ofArchitectures = architectures.flatMap((each) => [
    `heddle_${packaged}_${each.debian}.deb`,
    `heddle-${packaged}-*.${each.rpm}.rpm`,
    `heddle-etcd_*-${packaged}_${each.debian}.deb`,
    `heddle-etcd-*-${packaged}.${each.rpm}.rpm`,
    imageOf(version, each),
  ]);
  return [...ofArchitectures, tarballOf(version), chartOf(version), componentsFile].filter(
    (pattern) => !names.some((name) => matchesGlob(name, pattern)),
  );
}

/** Returns the text of the changelog's dated section for this version. */
export function notesOf(changelog: string, version: string): string | undefined {
  const section = changelog.split(/^## /m).find((each) => each.startsWith(`[${version}] - `));
  return section?.replace(/^.*\n+/, "");
}

export interface Checkout {
  readonly version: string;
  readonly changelog: string;
  /** The tags of the current commit. */
  readonly tags: readonly string[];
  readonly isEdited: boolean;
}

/** Returns why this checkout is not the release of the tag. */
export function tagProblem(
  tag: string,
  { version, changelog, tags, isEdited }: Checkout,
): string | undefined {
  // GitHub renames a file whose name has the "~" of a pre-release, so its checksum would name no file.
  if (!/^v\d+\.\d+\.\d+$/.test(tag)) return "this is no version; name the tag such as v0.9.0";
  if (tag !== `v${version}`)
    return `package.json has the version ${version}; tag a commit with the version ${tag.slice(1)}`;
  if (!tags.includes(tag)) return `the current commit does not have this tag; run \`git checkout ${tag}\``;
  if (isEdited) return "the work tree has changes; commit or remove them";
  if (notesOf(changelog, version) === undefined)
    return `CHANGELOG.md has no section "## [${version}] - DATE"; date the section [Unreleased]`;
  return undefined;
}
