/** The steps that need the files of all machines: the signatures of the RPM packages, and the image in a registry. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { architectures } from "../architecture.ts";
import { imageOf, signingKeyFile } from "./assets.ts";
import { type Need, run } from "./parts.ts";

export const signingNeeds = (key: string): readonly Need[] => [
  [["rpmsign", "--version"], "apt install rpm"],
  [["gpg", "--list-secret-keys", "--", key], "install gpg, and import the secret key of --sign"],
];

/** Fedora 45 refuses unsigned packages: https://fedoraproject.org/wiki/Changes/Enforcing_signature_checking_by_default */
export function signPackages(folder: string, key: string): void {
  const packages = readdirSync(folder).filter((name) => name.endsWith(".rpm"));
  // Debian's rpmsign looks for a program named gpg2.
  const settings = [`--define=_gpg_name ${key}`, "--define=__gpg /usr/bin/gpg"];
  for (const name of packages) run("rpmsign", ...settings, "--resign", join(folder, name));
  rmSync(join(folder, signingKeyFile), { force: true });
  run("gpg", "--armor", `--output=${join(folder, signingKeyFile)}`, "--export", "--", key);
}

/** Pushes the image of each architecture, and a list of them under the tag that the chart names. */
export function pushImages(folder: string, version: string, repository: string): void {
  const tagged = `${repository}:${version}`;
  const images = architectures.map((target) => {
    const image = `${tagged}-${target.debian}`;
    run("docker", "load", `--input=${join(folder, imageOf(version, target))}`);
    run("docker", "tag", `heddle:${version}`, image);
    run("docker", "push", image);
    return image;
  });
  run("docker", "buildx", "imagetools", "create", `--tag=${tagged}`, ...images);
}
