/** The faults that a visitor of the demo can inject. Each is real: Heddle learns of it only by its effects. */
import { renameSync } from "node:fs";
import { join } from "node:path";
import { CniCallError } from "../lab/cni-runtime.ts";
import type { Shop } from "./shop.ts";

export type Heal = () => unknown;

interface Fault {
  readonly title: string;
  inject(shop: Shop): Heal | Promise<Heal>;
}

/** More than the pool of `jobs` has addresses. */
const jobsMax = 9;

export const faults: Readonly<Record<string, Fault>> = {
  check: {
    title: "web-2 answers its check with 404",
    inject({ workloads }) {
      const file = join(workloads.get("web-2")?.root ?? "", "health");
      renameSync(file, `${file}.gone`);
      return () => renameSync(`${file}.gone`, file);
    },
  },
  policy: {
    title: "the policy of db no longer admits api",
    inject(shop) {
      shop.admit("db", ["web"]);
      return () => shop.admit("db", ["api"]);
    },
  },
  path: {
    title: "the router drops all packets between h2 and h3",
    inject(shop) {
      const both = `{ ${shop.h2.address}, ${shop.h3.address} }`;
      return dropInRouter(shop, "path", `ip saddr ${both} ip daddr ${both}`);
    },
  },
  mtu: {
    title: "the router drops tunnel packets of more than 1300 bytes",
    inject: (shop) => dropInRouter(shop, "small", "udp dport 4789 meta length > 1300"),
  },
  server: {
    title: "the server on h3 is killed",
    async inject(shop) {
      await shop.killServer(shop.h3);
      return () => shop.startServer(shop.h3);
    },
  },
  pool: { title: "containers on h2 use up the network jobs", inject: fillPool },
};

function dropInRouter({ lab: { router } }: Shop, table: string, match: string): Heal {
  const chain = `chain forward { type filter hook forward priority 0; ${match} drop; }`;
  router.run(["nft", "-f", "-"], { input: `table inet ${table} {\n${chain}\n}` });
  return () => router.run(["nft", "delete", "table", "inet", table]);
}

async function fillPool(shop: Shop): Promise<Heal> {
  const runtime = shop.runtime(shop.h2, "jobs");
  const jobs = Array.from({ length: jobsMax }, (_, index) => shop.h2.addContainer(`job-${index + 1}`));
  try {
    for (const [index, { attachment }] of jobs.entries())
      await runtime.add({ ...attachment, args: `IgnoreUnknown=1;K8S_POD_NAME=job-${index + 1}` });
  } catch (error) {
    // The refusal of the full pool.
    if (!(error instanceof CniCallError)) throw error;
  }
  return async () => {
    for (const job of jobs) {
      await runtime.del(job.attachment);
      await job.dispose();
    }
  };
}
