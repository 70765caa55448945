import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { type EndpointFacts, EndpointSearch } from "./endpoint-search.ts";

const inside = { ip: parseIp("10.0.0.2"), port: 51_873 };
const outside = { ip: parseIp("203.0.113.2"), port: 40_000 };
const silent: EndpointFacts = {
  node: { underlay: [inside.ip], port: inside.port },
  peer: undefined,
  isNear: false,
  seenAt: [inside, outside],
};

function attempts(rounds: number, factsAt: (round: number) => Partial<EndpointFacts>) {
  const search = new EndpointSearch();
  return Array.from(
    { length: rounds },
    (_, round) => search.advance({ ...silent, ...factsAt(round) }) ?? [],
  ).flat();
}

const receiving = (round: number) => ({ peer: { endpoint: outside, receivedBytes: round + 1 } });

test("tries the endpoint that a relay sees and the underlay address in round", () => {
  expect(attempts(13, () => ({}))).toEqual([outside, inside, outside]);
});

test("tries the endpoint that a relay sees after a declared address, which may be outdated", () => {
  const publicAddress = { ip: parseIp("203.0.113.1"), port: 51_872 };
  const node = { ...silent.node, publicAddress };
  expect(attempts(13, () => ({ node }))).toEqual([publicAddress, outside, inside]);
});

test("leaves an endpoint alone while packets arrive", () => {
  expect(attempts(100, receiving)).toEqual([]);
});

test("tries a neighbour's underlay address a limited number of times", () => {
  expect(attempts(100, (round) => ({ ...receiving(round), isNear: true }))).toEqual([inside, inside, inside]);
});

test("reports a peer as silent after 20 rounds without a packet, until it is recreated or a packet arrives", () => {
  const search = new EndpointSearch();
  const peerWith = (receivedBytes: number) => ({ endpoint: outside, receivedBytes });
  const isSilentAfter = (rounds: number, receivedBytes: number) => {
    for (let i = 0; i < rounds; i++) search.advance({ ...silent, peer: peerWith(receivedBytes) });
    return search.hasFallenSilent(peerWith(receivedBytes));
  };
  expect([isSilentAfter(20, 148), isSilentAfter(1, 148)]).toEqual([false, true]);
  expect([isSilentAfter(0, 180), isSilentAfter(0, 0), isSilentAfter(100, 0)]).toEqual([false, false, false]);
});
