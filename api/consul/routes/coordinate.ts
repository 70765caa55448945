/**
 * `/v1/coordinate/…`: network coordinates that nodes or external measuring programs have written. Heddle's own agents
 * do not measure. Stored coordinates are returned and used for sorting with `near`.
 */
import type { Coordinate, CoordinateRecord } from "../../../registry/index.ts";
import { coordinateDimensions } from "../../../registry/index.ts";
import { blockingRead, marked, type ReadContext } from "../../blocking/blocking.ts";
import { jsonList } from "../../blocking/json-list.ts";
import { assertDatacenter, readMode, refuseUnsupported } from "../../blocking/read-mode.ts";
import { BodyFields } from "../../http/body-fields.ts";
import { badRequest, type Query } from "../../http/query.ts";
import { empty } from "../../http/request.ts";
import { argument, type Call, json, type Route } from "../../http/route.ts";

/** Consul's coordinate before the first measurement: the origin, with the maximum error. */
const unmeasured: Coordinate = {
  vector: Array(coordinateDimensions).fill(0),
  error: 1.5,
  adjustment: 0,
  height: 1e-5,
};

export function coordinateRoutes(context: ReadContext): readonly Route[] {
  const { registry } = context;

  /** Lists the server that answers, if it is a node of the catalog. */
  const datacenters = (call: Call) => {
    readMode(call.query, registry.datacenter);
    const reads = context.reads(call);
    const node = reads.node(context.node)?.name;
    const servers = node
      ? [reads.coordinatesOfNode(node)[0] ?? { node, segment: "", coordinate: unmeasured }]
      : [];
    const own = { Datacenter: registry.datacenter, AreaID: "wan", Coordinates: servers.map(coordinateJson) };
    return marked(json(call, [own]), reads);
  };

  const nodes = (call: Call) =>
    blockingRead(context, call, { kind: "coordinates" }, (headers, reads) =>
      jsonList(call, reads.coordinates().filter(inSegment(call.query)), coordinateJson, headers),
    );

  const node = (call: Call) => {
    const name = argument(call, "Missing node name");
    const known = context.reads(call).node(name)?.name ?? name;
    return blockingRead(context, call, { kind: "nodeCoordinates", node: known }, (headers, reads) => {
      const found = reads.node(known) ? reads.coordinatesOfNode(known) : [];
      const shown = found.filter(inSegment(call.query)).map(coordinateJson);
      return json(call, shown, headers, shown.length === 0 ? 404 : 200);
    });
  };

  const update = async (call: Call) => {
    refuseUnsupported(call.query);
    assertDatacenter(call.query, registry.datacenter);
    const body = BodyFields.parse(call.request.body);
    const name = body.text("node") ?? "";
    if (name === "") throw badRequest("Missing node name");
    const segment = body.text("segment") ?? "";
    await context
      .writes(call)
      .putCoordinate({ node: name, segment, coordinate: readCoordinate(body.object("coord")) });
    return empty();
  };

  return [
    { path: "/v1/coordinate/datacenters", methods: { GET: datacenters }, isLocal: true },
    { path: "/v1/coordinate/nodes", methods: { GET: nodes } },
    { path: "/v1/coordinate/node/*", methods: { GET: node } },
    { path: "/v1/coordinate/update", methods: { PUT: update } },
  ];
}

function inSegment(query: Query): (entry: CoordinateRecord) => boolean {
  const requested = query.get("segment");
  return ({ segment }) => !query.has("segment") || segment === requested;
}

function coordinateJson({ node, segment, coordinate }: CoordinateRecord) {
  const { vector, error, adjustment, height } = coordinate;
  return {
    Node: node,
    Segment: segment,
    Coord: { Vec: vector, Error: error, Adjustment: adjustment, Height: height },
  };
}

/** @throws API_BAD_REQUEST */
function readCoordinate(body: BodyFields | undefined): Coordinate {
  const vector = body?.value("vec");
  if (!body || !isVector(vector))
    throw badRequest(`Invalid coordinate: Coord.Vec must hold ${coordinateDimensions} numbers`);
  return {
    vector,
    error: body.number("error") ?? 0,
    adjustment: body.number("adjustment") ?? 0,
    height: body.number("height") ?? 0,
  };
}

function isVector(value: unknown): value is number[] {
  const isList = Array.isArray(value) && value.length === coordinateDimensions;
  return isList && value.every((one) => typeof one === "number");
}
