/** The way from Debian's etcd 3.4 to that of the package heddle-etcd, with the real programs and under writes. */
import { mkdirSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test, vi } from "vitest";
import { findEtcd, packagedPrograms } from "../../daemon/server/replication/member/program.ts";
import { pinnedEtcd } from "../../packaging/etcd-package.ts";
import { put, write } from "../contract/store-subject.ts";
import { compiledEtcd } from "../lab/compiled-etcd.ts";
import { EtcdMembers } from "../lab/etcd-members.ts";
import { useDebiansEtcd } from "../lab/packaged-etcd.ts";

test("the advice of the status leads from 3.4 to 3.6, and no write is lost", {
  timeout: 300_000,
}, async () => {
  useDebiansEtcd();
  const debian = await findEtcd();
  expect(debian.version).toMatch(/^3\.4\./);
  await using lab = new EtcdMembers(1, { limits: { checkMs: 1000, careMs: 10_000 } });
  const packageOf = (n: number) => join(lab.root, `machine${n}`, "package");
  const common = lab.options.bind(lab);
  lab.options = (n, host) => ({
    ...common(n, host),
    programs: [...packagedPrograms.map((path) => path.replace(dirname(path), packageOf(n))), debian.path],
  });
  const install = (n: number) => {
    mkdirSync(dirname(packageOf(n)));
    symlinkSync(compiledEtcd.path, packageOf(n));
  };
  const advice = () => expect.poll(() => lab.server(1).lastView?.advice, { timeout: 20_000 });
  const reach = (versions: readonly unknown[]) =>
    vi.waitFor(
      async () =>
        expect((await lab.server(1).members()).members).toMatchObject(
          versions.map((version) => ({ version, state: "answering" })),
        ),
      { interval: 500, timeout: 120_000 },
    );
  await lab.three();
  await advice().toMatch(/on s1, s2, s3 can end TTLs early .*; install the package heddle-etcd there/);

  const store = await lab.store(1);
  const written: string[] = [];
  let isWriting = true;
  const writing = (async () => {
    for (let count = 0; isWriting; count++) {
      // The outcome of a write is unknown if its member restarts.
      await write(store, put(`k/${count}`, "")).then(
        () => written.push(`k/${count}`),
        () => undefined,
      );
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  })();
  try {
    install(1);
    install(2);
    await reach([expect.stringMatching(/^3\.5\./), expect.stringMatching(/^3\.5\./), debian.version]);
    await advice().toContain(`etcd ${debian.version} on s3 can end`);
    install(3);
    await reach(Array(3).fill(pinnedEtcd()));
  } finally {
    isWriting = false;
    await writing;
  }
  for (const n of [1, 2, 3]) await lab.settled(n, "s1 s2 s3");
  await advice().toBeUndefined();
  expect(written.length).toBeGreaterThan(50);
  expect((await store.range("k/")).items.map(({ key }) => key)).toEqual(expect.arrayContaining(written));
});
