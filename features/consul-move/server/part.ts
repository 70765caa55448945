/** The server's part in a move from Consul. It only follows one key until a move begins, and loads the rest then. */
import { existsSync } from "node:fs";
import type { ApiHandler } from "../../../api/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  backendsPart,
  questionsPart,
  registryPart,
  serverPart,
  storePart,
} from "../../../daemon/server/index.ts";
import { PrefixMirror, readKeys } from "../../../store/index.ts";
import { movePaths } from "../host/places.ts";
import { moveKey } from "./keys.ts";
import type { SiteMove } from "./site-move.ts";

/** The record is not parsed here, so that a fabric without a move loads no schema for it. */
const finishedStage = '"stage":"finished"';

export const consulMovePart = serverPart({
  name: "move from Consul",
  needs: { storage: storePart, catalog: registryPart, questions: questionsPart, api: backendsPart },
  async open(
    { options, clock, log, teardown },
    { storage: { store }, catalog: { registry }, questions, api },
  ) {
    // Consul is bootstrapped, so nobody may get a first token here either.
    if (api.acl && !registry.acl.isBootstrapped && existsSync(movePaths(options.dataDir).access))
      await api.acl.writer.forbidBootstrap();
    const mirror: PrefixMirror = await PrefixMirror.open(store, moveKey, clock, () => follow());
    teardown.add("record of the move from Consul", () => mirror.close());
    const known = () => mirror.records.get("");
    const unfinished = () => (known()?.includes(finishedStage) ? undefined : known());
    let loading: Promise<SiteMove> | undefined;
    const load = () =>
      (loading ??= import("./site-move.ts").then(({ SiteMove }) => {
        const { dataDir } = options;
        const limits = { acl: api.acl?.defaultPolicy ?? "off", valueBytesMax: api.kvValueBytesMax } as const;
        const ask = questions.ask.bind(questions);
        return new SiteMove({ store, registry, clock, log, dataDir, known, ask, ...limits });
      }));
    teardown.add("move from Consul", async () => (await loading)?.close());
    const follow = () => {
      if (unfinished())
        detach(
          "follow the move from Consul",
          load().then((move) => move.recordChanged()),
        );
    };
    const fenced =
      (handle: ApiHandler): ApiHandler =>
      (request) => {
        const record = unfinished();
        return record ? load().then((move) => move.write(record, handle, request)) : handle(request);
      };
    return {
      start: follow,
      // Until the switch, a tenant would get Consul's entries. After it, a tenant would close the way back.
      async admitTenant(action) {
        // The mirror may lag behind another server's import.
        const [item] = await readKeys(store, [moveKey]);
        if (!item || Buffer.from(item.value).includes(finishedStage))
          return { key: moveKey, modRevision: item?.modRevision ?? 0 };
        throw new FabricError("MOVE_REFUSED", `${action}: the move from Consul is not finished`, {
          fix: "repeat the command after `heddle consul finish`",
        });
      },
      backends: { writes: { around: (handle: ApiHandler) => api.writes.around(fenced(handle)) } },
      operations: async () => (await import("./routes.ts")).consulMoveOperations(load),
      status: async () => (await loading)?.status() ?? [],
    };
  },
});
