/**
 * Registry writes for routes, each after a check that the request's token allows it. The owner of an entry is looked
 * up in the whole registry, so that the decision does not depend on what the token may read.
 */

import {
  assertQueryStaysInTenant,
  catalogNodeName,
  type RegistryReads,
  type RegistryWrites,
  type Rights,
} from "../../registry/index.ts";
import { isNamed } from "./guarded-reads.ts";
import { assertTxn, growthOfTxn } from "./guarded-txn.ts";
import { assertMayKeepHistory, assertQueryOfTenant, sessionOfTenant } from "./tenant-guards.ts";

export type ApiWrites = Pick<
  RegistryWrites,
  | "kvPut"
  | "kvDelete"
  | "kvDeleteTree"
  | "putHistoryRule"
  | "deleteHistoryRule"
  | "txn"
  | "staleTxn"
  | "createSession"
  | "createSessionIf"
  | "renewSession"
  | "endSession"
  | "createQuery"
  | "updateQuery"
  | "deleteQuery"
  | "putCoordinate"
  | "fireEvent"
  | "removeNode"
  | "restoreSnapshot"
>;

type Query = Parameters<RegistryWrites["createQuery"]>[0];

/** Every function throws REGISTRY_PERMISSION_DENIED if the token does not allow the write. */
export function guardedWrites(writer: RegistryWrites, registry: RegistryReads, rights: Rights): ApiWrites {
  const assertSession = (id: string) => {
    const session = registry.session(id);
    if (session && !rights.seesTenant(session.tenant)) throw rights.denied("session", "", "write");
    if (session) rights.assert("session", session.node, "write");
  };
  const assertKeysUnder = (prefix: string) => {
    if (!rights.allowsWritingUnder(prefix)) throw rights.denied("key", prefix, "write");
  };
  const assertQuery = (query: Pick<Query, "name" | "template"> | undefined, isNew = false) => {
    if (query && isNamed(query)) rights.assert("query", query.name, "write");
    if (query) assertQueryOfTenant(query, isNew, registry, rights);
  };
  return {
    async kvPut(key, value, options) {
      rights.assert("key", key, "write");
      return writer.kvPut(key, value, options);
    },
    async kvDelete(key, options) {
      rights.assert("key", key, "write");
      return writer.kvDelete(key, options);
    },
    async kvDeleteTree(prefix) {
      assertKeysUnder(prefix);
      return writer.kvDeleteTree(prefix);
    },
    async putHistoryRule(rule) {
      assertKeysUnder(rule.prefix);
      assertMayKeepHistory(rights);
      return writer.putHistoryRule(rule);
    },
    async deleteHistoryRule(prefix) {
      assertKeysUnder(prefix);
      assertMayKeepHistory(rights);
      return writer.deleteHistoryRule(prefix);
    },
    txn(operations) {
      const run = () => writer.txn(operations, () => assertTxn(operations, registry, rights));
      return rights.tenant === undefined
        ? run()
        : writer.withinQuotas(growthOfTxn(operations, registry, rights), run);
    },
    staleTxn: (operations) => writer.staleTxn(operations, () => assertTxn(operations, registry, rights)),
    async createSession(spec) {
      rights.assert("session", catalogNodeName(registry, spec.node), "write");
      return writer.withinQuotas({ tenant: rights.tenant, sessions: 1 }, async () =>
        writer.createSession(sessionOfTenant(spec, registry, rights)),
      );
    },
    async createSessionIf(spec, onlyIf) {
      const isAllowed = rights.allows("session", catalogNodeName(registry, spec.node), "write");
      // The checks of a tenant need confirmed memory.
      return isAllowed && !rights.isConfined ? writer.createSessionIf(spec, onlyIf) : undefined;
    },
    async renewSession(id) {
      assertSession(id);
      return writer.renewSession(id);
    },
    async endSession(id) {
      assertSession(id);
      return writer.endSession(id);
    },
    createQuery: (query, wishedId) =>
      writer.withinQuotas({ tenant: rights.tenant, queries: 1 }, async () => {
        assertQuery(query, true);
        if (rights.tenant !== undefined) assertQueryStaysInTenant(query, registry.acl.tenants);
        // Clients may still ask for the ID of a deleted query, and an ID needs no right to a name.
        const mayChoose = rights.tenant === undefined && rights.allows("operator", "", "write");
        return writer.createQuery(query, mayChoose ? wishedId : undefined);
      }),
    async updateQuery(id, query) {
      assertQuery(registry.query(id));
      assertQuery(query);
      if (rights.tenant !== undefined) assertQueryStaysInTenant(query, registry.acl.tenants);
      return writer.updateQuery(id, query);
    },
    async deleteQuery(id) {
      assertQuery(registry.query(id));
      return writer.deleteQuery(id);
    },
    async putCoordinate(coordinate) {
      const node = catalogNodeName(registry, coordinate.node);
      rights.assert("node", node, "write");
      return writer.putCoordinate({ ...coordinate, node });
    },
    async fireEvent(event) {
      rights.assert("event", event.name, "write");
      return writer.fireEvent(event);
    },
    async removeNode(node) {
      rights.assertConsulOperator("write");
      return writer.removeNode(node);
    },
    async restoreSnapshot(records) {
      rights.assert("acl", "", "write");
      return writer.restoreSnapshot(records);
    },
  };
}
