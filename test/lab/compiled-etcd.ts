/** The programs of the package heddle-etcd. Compiling them needs Go, and takes minutes unless Go has cached an earlier run. */
import { join } from "node:path";
import { architectures } from "../../packaging/architecture.ts";
import { etcdBuildCommand } from "../../packaging/etcd-package.ts";
import { projectRoot } from "../rules/source-files.ts";
import { buildStep, cacheEntry } from "./cache.ts";

const sources = ["build", "go.sum", "3.5/go.sum"].map((file) => join(projectRoot, "packaging/etcd", file));
const architecture = architectures.find(({ npm }) => npm === process.arch)?.debian ?? process.arch;

export const compiledEtcd = cacheEntry("etcd", sources, (folder) =>
  buildStep(["sh", ...etcdBuildCommand(folder, architecture)]),
);
