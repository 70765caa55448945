/**
 * The etcd of the package heddle-etcd, which the guide tells operators to install. A test file that needs `compiledEtcd` has it
 * first in PATH (`test/own-namespace.ts`), so the servers of every laboratory run it.
 */
import { delimiter } from "node:path";
import type { buildEtcdDebian } from "../../packaging/etcd-package.ts";
import { compiledEtcd } from "./compiled-etcd.ts";
import { ownArchitecture } from "./debian-package.ts";

/** Builds heddle-etcd, and returns the file. */
export function etcdPackage(build: typeof buildEtcdDebian, output: string): string {
  return build(compiledEtcd.path, ownArchitecture(), { output, fast: true });
}

/** From then on, the servers of this test file run the etcd of the distribution. */
export function useDebiansEtcd(): void {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  process.env["PATH"] = folders.filter((folder) => folder !== compiledEtcd.path).join(delimiter);
}
