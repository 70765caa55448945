/** Auth methods of type `kubernetes`: the cluster's TokenReview API verifies the token of a service account. */
import * as z from "zod";
import type { BodyFields } from "../../http/body-fields.ts";
import { askProvider, below, readProvider } from "./provider.ts";
import { invalidMethod, loginDenied, type Verifier } from "./verifier.ts";

const reviewSchema = z.object({
  status: z.object({
    authenticated: z.boolean().default(false),
    user: z.object({ username: z.string(), uid: z.string() }).partial().default({}),
  }),
});
const accountSchema = z.object({
  metadata: z.object({ annotations: z.record(z.string(), z.string()).default({}) }),
});

/** Replaces the name of a service account, as in Consul. */
const nameAnnotation = "consul.hashicorp.com/service-name";
const accountPattern = /^system:serviceaccount:([a-z0-9-]+):([a-z0-9][a-z0-9.-]*)$/;
const apiVersion = "authentication.k8s.io/v1";

/** @throws API_BAD_REQUEST */
export function kubernetesVerifier(config: BodyFields): Verifier {
  config.refuseUnknown(new Set(["host", "cacert", "serviceaccountjwt"]));
  const host = readProvider(config, "Host", "CACert");
  if (!host?.url.startsWith("https:"))
    throw invalidMethod("Host must be the HTTPS URL of the Kubernetes API");
  const bearerToken = config.text("serviceaccountjwt")?.trim() ?? "";
  if (!/^[\w-]+\.[\w-]+\.[\w-]+$/.test(bearerToken))
    throw invalidMethod("ServiceAccountJWT must be the token of a service account that may review tokens");
  const at = (path: string) => below({ ...host, bearerToken }, path);

  return {
    variables: ["serviceaccount.namespace", "serviceaccount.name", "serviceaccount.uid"],
    async verify(token) {
      const review = { apiVersion, kind: "TokenReview", spec: { token } };
      const { status } = await askProvider(at(`/apis/${apiVersion}/tokenreviews`), reviewSchema, review);
      if (!status.authenticated) throw loginDenied("Kubernetes does not accept the bearer token");
      const { username = "", uid = "" } = status.user;
      const [, namespace, name] = accountPattern.exec(username) ?? [];
      if (!namespace || !name) throw loginDenied("the bearer token does not belong to a service account");
      const { metadata } = await askProvider(
        at(`/api/v1/namespaces/${namespace}/serviceaccounts/${name}`),
        accountSchema,
      );
      const serviceaccount = { namespace, name: metadata.annotations[nameAnnotation] ?? name, uid };
      return { attributes: { serviceaccount } };
    },
  };
}
