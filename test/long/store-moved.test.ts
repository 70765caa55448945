/** The contract on a store that was moved from SQLite to etcd, and whose revisions therefore differ from etcd's. */
import { join } from "node:path";
import { afterAll, beforeAll } from "vitest";
import { MovableStore, openStore, SqliteStore } from "../../store/index.ts";
import { storeContract } from "../contract/store.ts";
import { put, write } from "../contract/store-subject.ts";
import { suiteDirectory } from "../fixtures/directory.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";

const path = join(suiteDirectory(), "store.sqlite");
let cluster: EtcdCluster;
let stores = 0;

beforeAll(async () => {
  cluster = await EtcdCluster.start({ size: 1, flags: ["--unsafe-no-fsync"] });
});

afterAll(() => cluster?.dispose());

storeContract(
  "a moved store",
  async (limits = {}) => {
    const file = `${path}-${stores}`;
    const embedded = new MovableStore(await SqliteStore.open(file));
    await write(embedded, put("k", "copied"), put("a/1", "copied"));
    await embedded.moveTo({ spec: `etcd:${cluster.urls}`, access: { prefix: `moved-${stores++}/` } });
    // The contract begins with an empty store. Its keys then have origins that no longer apply.
    const { revision } = await write(embedded, { op: "deletePrefix", prefix: "" });
    await embedded.close();
    const store = await openStore(`sqlite:${file}`, { limits });
    const watch = store.watch.bind(store);
    // In the contract, revision 0 is the beginning of that empty store.
    store.watch = (prefix, from, signal) => watch(prefix, from || revision + 1, signal);
    return {
      store,
      nowMs: () => performance.now(),
      elapse: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
      dispose: () => store.close(),
    };
  },
  { boundsTotal: false },
);
