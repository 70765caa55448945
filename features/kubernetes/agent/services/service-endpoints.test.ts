import { expect, test, vi } from "vitest";
import { parseIp } from "../../../../base/addr/index.ts";
import { kubernetesService } from "../../../../test/fixtures/kubernetes-service.ts";
import type { WatchOptions } from "../../client/watch.ts";
import { readSlice, serviceNameLabel } from "./endpoint-slice.ts";
import { ServiceEndpoints } from "./service-endpoints.ts";

test("only the slices of a LoadBalancer, or with an endpoint on this node, start work", () => {
  const watches: ((key: string, after: unknown) => void)[] = [];
  const watch = ({ onChange }: WatchOptions<unknown>) => {
    const items = new Map<string, unknown>();
    watches.push((key, after) => {
      const before = items.get(key);
      items.set(key, after);
      onChange?.([{ key, before, after }]);
    });
    return { items };
  };
  const onChange = vi.fn();
  const endpoints = new ServiceEndpoints({ node: "n1", client: { watch } } as never, onChange);
  watches[0]?.("shop/web", kubernetesService("shop/web"));
  watches[0]?.("shop/front", kubernetesService("shop/front", { spec: { type: "LoadBalancer" } }));
  const startsWork = (service: string, nodeName: string) => {
    const metadata = { namespace: "shop", labels: { [serviceNameLabel]: service } };
    onChange.mockClear();
    watches[1]?.(service, readSlice({ metadata, endpoints: [{ addresses: ["10.0.0.1"], nodeName }] }, "n1"));
    return onChange.mock.calls.length > 0;
  };
  expect(startsWork("unlabelled", "n2"), "the first list").toBe(true);
  expect([startsWork("unlabelled", "n1"), startsWork("web", "n2")]).toEqual([false, false]);
  expect(startsWork("web", "n1")).toBe(true);
  expect(startsWork("web", "n2"), "the pod has left this node").toBe(true);
  expect(startsWork("front", "n2")).toBe(true);
  expect(onChange).toHaveBeenCalledWith(["shop/front"]);
  expect(endpoints.servicesAt([parseIp("10.0.0.1")])).toEqual(["shop/unlabelled"]);
  expect(endpoints.slices("shop/unlabelled", () => false)).toMatchObject([
    { local: [{ address: "10.0.0.1" }] },
  ]);
  expect(endpoints.slices("shop/unlabelled", () => true)).toMatchObject([{ local: [] }]);
});
