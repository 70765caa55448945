/**
 * A node's keys and certificates on disk. Each is one JSON file that only its owner may read. Files are replaced
 * atomically: after a crash either the old or the new identity is complete.
 */
import { X509Certificate } from "node:crypto";
import { open, readFile, rename, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import { makeDirectory } from "../../base/files/index.ts";
import { KeyedQueue } from "../../base/queue/index.ts";
import { identityOf, type PeerIdentity } from "./peer-identity.ts";
import type { Dismissal } from "./refusals.ts";

/** Path of the directory. */
export type IdentityFiles = string;

const schema = z.object({
  key: z.string(),
  chain: z.string(),
  authority: z.string(),
  tokenId: z.string().exactOptional(),
  cluster: z.string().exactOptional(),
  ephemeralToken: z.string().exactOptional(),
  dismissal: z.enum(["revoked", "replaced"]).exactOptional(),
});

/** PEM. */
export interface NodeCertificate {
  readonly key: string;
  readonly chain: string;
  /** All trusted authorities. */
  readonly authority: string;
  /** Id of the last join token. With a different token an operator asks for a new join. */
  readonly tokenId?: string;
  /** The Kubernetes cluster of which the node is a member. */
  readonly cluster?: string;
  /** The token of an ephemeral node, with which it joins again after the fabric has forgotten it. */
  readonly ephemeralToken?: string;
  /** The reason why that token no longer admits this machine. The servers may have no record of it any more. */
  readonly dismissal?: Dismissal;
}

/** `serving` is the certificate for HTTPS on the node; it is not an identity. */
export type IdentityName = "identity" | "serving";

/** Returns undefined when there is none. @throws CONTROL_IDENTITY_REFUSED when it cannot be read */
export async function loadIdentity(
  directory: IdentityFiles,
  name: IdentityName = "identity",
): Promise<NodeCertificate | undefined> {
  const path = join(directory, `${name}.json`);
  let text: string;
  try {
    text = await readFile(path, "utf8");
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw unreadable(path, cause);
  }
  try {
    return schema.parse(JSON.parse(text));
  } catch (cause) {
    throw unreadable(path, cause);
  }
}

/**
 * Returns the node and the fabric named in the stored certificate; undefined when there is none.
 * @throws CONTROL_IDENTITY_REFUSED when it cannot be read
 */
export async function certifiedIdentity(directory: IdentityFiles): Promise<PeerIdentity | undefined> {
  const certificate = await loadIdentity(directory);
  return certificate && identityOf(new X509Certificate(certificate.chain));
}

/** Writes of one file take turns, because they share its temporary file. */
const writes = new KeyedQueue();

/** `arrivedAt` becomes the time of the file. @throws FILES_DIRECTORY_FAILED */
export async function saveIdentity(
  directory: IdentityFiles,
  identity: NodeCertificate,
  name: IdentityName = "identity",
  arrivedAt?: Date,
): Promise<void> {
  makeDirectory(directory, 0o700);
  const path = join(directory, `${name}.json`);
  await writes.run(path, () => replace(path, identity, arrivedAt));
}

/** Keeps the time of the file, from which `heddle doctor` learns when the certificate has arrived. */
export async function saveDismissal(directory: IdentityFiles, identity: NodeCertificate): Promise<void> {
  const path = join(directory, "identity.json");
  await writes.run(path, async () => replace(path, identity, (await stat(path)).mtime));
}

async function replace(path: string, identity: NodeCertificate, writtenAt?: Date): Promise<void> {
  const file = await open(`${path}.new`, "w", 0o600);
  try {
    await file.writeFile(JSON.stringify(identity));
    if (writtenAt) await file.utimes(writtenAt, writtenAt);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(`${path}.new`, path);
  const parent = await open(dirname(path));
  try {
    await parent.sync();
  } finally {
    await parent.close();
  }
}

function unreadable(path: string, cause: unknown): FabricError {
  return new FabricError(
    "CONTROL_IDENTITY_REFUSED",
    `read the node's certificate in ${path}: the file is damaged; restore it, or remove it and join with a new token`,
    { cause, details: { path } },
  );
}

/** Returns the time at which the node's certificate arrived, by the clock of this host; undefined if it has none. */
export async function arrivalOf(directory: IdentityFiles): Promise<number | undefined> {
  return (await stat(join(directory, "identity.json")).catch(() => undefined))?.mtimeMs;
}
