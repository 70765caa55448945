/** The programs of the package heddle-etcd, compiled as for a release. */
import { join } from "node:path";
import { architectures } from "../../packaging/architecture.ts";
import { etcdBuildCommand } from "../../packaging/etcd-package.ts";
import { projectRoot } from "../rules/source-files.ts";
import { cacheEntry } from "./cache.ts";
import { buildWithGo } from "./compiled-go.ts";

const sources = ["build", "go.sum", "3.5/go.sum"].map((file) => join(projectRoot, "packaging/etcd", file));
const architecture = architectures.find(({ npm }) => npm === process.arch)?.debian ?? process.arch;

export const compiledEtcd = cacheEntry("etcd", sources, (folder) =>
  buildWithGo(folder, ["sh", ...etcdBuildCommand(folder, architecture)]),
);
