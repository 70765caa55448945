/** The tenants that an operator declares. An apply writes only their records: it creates no token, and deletes no data. */
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { quotaNames, type TenantRecord } from "../../../base/tenancy/index.ts";
import { count, shellWord, someOf } from "../../../base/text/index.ts";
import { byName, type DeclarationHost, type Kind, withoutEmpty } from "./kind.ts";
import type { Entry } from "./schema.ts";

type Spec = Entry<"tenants">;

export function tenantKind({ registry, tenants }: DeclarationHost): Kind<Spec, Spec> {
  const specOf = ({ name, quotas = {} }: Pick<TenantRecord, "name"> & Partial<TenantRecord>): Spec => ({
    name,
    ...withoutEmpty({ quotas }),
  });
  /** @param isLeaving whether the same apply removes an entry before the tenant */
  const assertEmpty = async (name: string, isLeaving: (kind: string, name: string) => boolean) => {
    const refuse = (owned: string) =>
      new FabricError(
        "TENANT_IN_USE",
        `remove tenant ${name}: it still owns ${owned}; \`heddle tenant rm ${shellWord(name)}\` removes it with everything`,
      );
    const holdings = await (await tenants()).planRemoval(name).catch((error: unknown) => {
      throw isFabricError(error, "TENANT_IN_USE") ? refuse("addresses that are in use") : error;
    });
    const staying = holdings.flatMap(({ kind, count: all, names }) => {
      const left = all - names.filter((each) => isLeaving(kind, each)).length;
      return left > 0 ? count(left, kind) : [];
    });
    if (staying.length > 0) throw refuse(someOf(staying));
  };
  return {
    title: "tenant",
    define: (entry) => ({ name: entry.name, spec: specOf(entry) }),
    read: async () => byName([...registry.acl.tenants.values()].map(specOf), ({ name }) => name),
    async check({ name }, _after, adopt) {
      if (!registry.acl.tenants.has(name)) await (await tenants()).check({ name, adopt });
    },
    checkRemoval: assertEmpty,
    async put({ name, quotas = {} }, before) {
      const directory = await tenants();
      // The check has refused taken names, and the record of this set may have the tenant's prefix by now.
      if (!before) return directory.create({ name, quotas, adopt: true });
      return directory.update(
        name,
        Object.fromEntries(quotaNames.map((quota) => [quota, quotas[quota] ?? null])),
      );
    },
    async remove({ name }) {
      await assertEmpty(name, () => false);
      await (await tenants()).remove(name);
    },
  };
}
