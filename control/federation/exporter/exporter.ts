/**
 * The side of links that other datacenters connect to: it issues their certificates and serves the exports.
 *
 * Always holds: a link's connection reaches a gRPC server of its own, whose only method is `Follow`. Only a token that
 * was created for a datacenter yields a link's certificate.
 */
import { create } from "@bufbuild/protobuf";
import { detach } from "../../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { compareText } from "../../../base/text/index.ts";
import type { GrpcServer } from "../../grpc/grpc-server.ts";
import { unary } from "../../grpc/unary.ts";
import { CertificateReplySchema, type EnrollRequest, type RenewRequest } from "../../proto/gen/fabric_pb.ts";
import { keyOfServer, placeAmong, placeOfServer, type ServerPlace } from "../../server-routes.ts";
import { linkHolder, linkOfHolder } from "../../trust/link-holder.ts";
import { trustSummary } from "../../trust/trust-summary.ts";
import type { FederationContext } from "../federation-context.ts";
import { linkService } from "../link-protocol.ts";
import type { FollowCall } from "./export-session.ts";
import type { ExportedCatalog } from "./exported-catalog.ts";

export class Exporter {
  readonly #context: FederationContext;
  /** Loaded and created for the first session. */
  #catalog: ExportedCatalog | undefined;
  #stopDescribing: readonly (() => void)[] | undefined;
  /** The servers in the last description, as JSON. */
  #described = "";
  #sessions = 0;
  #isClosed = false;

  constructor(context: FederationContext) {
    this.#context = context;
  }

  /** @param onSession receives the caller's address, for admission control */
  serve(links: GrpcServer, unauthenticated: GrpcServer, onSession: (address: string) => void): void {
    const failed = (error: unknown) => this.#context.log({ kind: "linkCertifyFailed", error });
    unauthenticated
      .serve(
        linkService.enroll,
        unary((request) => this.#enroll(request), failed),
      )
      .serve(
        linkService.renew,
        unary((request) => this.#renew(request), failed),
      );
    links.serve(linkService.follow, (call) => {
      onSession(call.caller.address);
      this.#sessions += 1;
      detach(
        "export services over a link",
        this.#follow(call)
          .catch((error: unknown) => call.fail(error))
          .finally(() => this.#sessions--),
      );
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#stopDescribing ?? []) stop();
    this.#catalog?.close();
  }

  async #enroll({ tokenId, secret, request }: EnrollRequest) {
    const { issuer, log } = this.#context;
    const { node = "" } = (await issuer.tokens.list()).find(({ id }) => id === tokenId) ?? {};
    const link = linkOfHolder(node);
    if (link === undefined) throw tokenRefused();
    const issued = await issuer.enroll({ node, tokenId, secret, request }).catch((error: unknown) => {
      throw isFabricError(error, "CONTROL_TOKEN_REFUSED") ? tokenRefused() : error;
    });
    log({ kind: "linkAdmitted", link });
    return create(CertificateReplySchema, issued);
  }

  async #renew({ node: name, request }: RenewRequest) {
    const issued = await this.#context.issuer.readmit(linkHolder(name), request).catch((error: unknown) => {
      if (!isFabricError(error, "CONTROL_IDENTITY_REFUSED")) throw error;
      throw new FabricError(
        "CONTROL_LINK_REFUSED",
        "renew a link: its certificate is revoked or too old; remove the link and add it with a new token",
      );
    });
    return create(CertificateReplySchema, issued);
  }

  async #follow(call: FollowCall): Promise<void> {
    const { registry, records, issuer, clock, limits } = this.#context;
    const { linkSessionsMax: max, linkKeepMs: silenceMs } = limits;
    if (this.#sessions > max) {
      throw new FabricError(
        "CONTROL_LIMIT",
        `serve a link: the server has ${max} link sessions; add a server`,
        {
          details: { limit: "linkSessionsMax", max },
        },
      );
    }
    const [{ ExportedCatalog }, { ExportSession }] = await Promise.all([
      import("./exported-catalog.ts"),
      import("./export-session.ts"),
    ]);
    if (this.#isClosed) throw new FabricError("CONTROL_CLOSED", "serve a link: the server is stopping");
    this.#catalog ??= new ExportedCatalog(registry, records, clock);
    // After a failure, links learn of the change with the next session or renewal.
    const describe = () =>
      detach(
        "export services over a link",
        this.#describe().catch(() => undefined),
      );
    this.#stopDescribing ??= [
      issuer.authorities.onChange(describe),
      registry.onChange(() => JSON.stringify(this.#servers()) !== this.#described && describe()),
    ];
    await this.#describe();
    await new ExportSession(call, { catalog: this.#catalog, registry, clock, silenceMs }).run();
  }

  async #describe(): Promise<void> {
    this.#described = JSON.stringify(this.#servers());
    const pools = await this.#context.pools();
    const summary = trustSummary(await this.#context.issuer.authorities.state());
    await this.#catalog?.settled();
    this.#catalog?.describe({ ...summary, pools, servers: this.#servers() });
  }

  /** Sorted, because all servers must describe the datacenter alike. */
  #servers(): readonly ServerPlace[] {
    const all = this.#context.registry
      .servers()
      .map((server) => ({ ...placeOfServer(server), name: server.name }));
    const byKey = new Map(all.map((server) => [keyOfServer(server), placeAmong(server, all)]));
    return [...byKey.values()].sort((a, b) => compareText(keyOfServer(a), keyOfServer(b)));
  }
}

function tokenRefused(): FabricError {
  return new FabricError(
    "CONTROL_LINK_REFUSED",
    "add a link: the token is unknown, used, expired or for a node; run `heddle token create --datacenter NAME` there",
  );
}
