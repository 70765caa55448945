/** An image of one layer as an archive that `ctr images import` takes. Source: the OCI image layout specification 1.0. */
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.ts";

const media = "application/vnd.oci.image";
const architectures: Readonly<Record<string, string>> = { x64: "amd64" };

/** Makes the image of a file system in a tar file and returns the archive's path. */
export function ociImage(
  names: string | readonly string[],
  rootTar: string,
  entrypoint: readonly string[],
  directory: string,
): string {
  const layout = join(directory, "layout");
  const archive = join(directory, "image.tar");
  mkdirSync(join(layout, "blobs/sha256"), { recursive: true });
  const add = (mediaType: string, content: Uint8Array) => {
    const hash = createHash("sha256").update(content).digest("hex");
    writeFileSync(join(layout, "blobs/sha256", hash), content);
    return { mediaType: `${media}.${mediaType}`, digest: `sha256:${hash}`, size: content.length };
  };
  const json = (value: object) => Buffer.from(JSON.stringify(value));
  const layer = add("layer.v1.tar", readFileSync(rootTar));
  const config = add(
    "config.v1+json",
    json({
      architecture: architectures[process.arch] ?? process.arch,
      os: "linux",
      config: { Env: ["PATH=/usr/local/bin:/bin"], Entrypoint: entrypoint },
      rootfs: { type: "layers", diff_ids: [layer.digest] },
    }),
  );
  const manifest = add("manifest.v1+json", json({ schemaVersion: 2, config, layers: [layer] }));
  const manifests = [names]
    .flat()
    .map((name) => ({ ...manifest, annotations: { "io.containerd.image.name": name } }));
  writeFileSync(join(layout, "oci-layout"), json({ imageLayoutVersion: "1.0.0" }));
  writeFileSync(join(layout, "index.json"), json({ schemaVersion: 2, manifests }));
  run(["tar", "-C", layout, "-cf", archive, "."]);
  rmSync(layout, { recursive: true });
  return archive;
}
