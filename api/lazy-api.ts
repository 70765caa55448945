/** Loads the routes and their schemas at the first request, so that an idle process does not carry them. */
import { messageOf } from "../base/errors/index.ts";
import type { ApiOptions } from "./api-options.ts";
import { type ApiHandler, plainText } from "./http/request.ts";

/** Behaves as `createApi`, and adds the operations of the server's features. */
export function lazyApi(options: ApiOptions): ApiHandler {
  let api: ApiHandler | undefined;
  /** Shared by the requests that arrive meanwhile, so that they keep their order. */
  let loading: Promise<ApiHandler> | undefined;
  const loadAndHandle: ApiHandler = async (request) => {
    try {
      loading ??= loadApi(options);
      api = await loading;
    } catch (error) {
      loading = undefined;
      options.onError?.(error, request);
      return plainText(500, messageOf(error));
    }
    return api(request);
  };
  return (request) => (api ?? loadAndHandle)(request);
}

async function loadApi(options: ApiOptions): Promise<ApiHandler> {
  const { createApi } = await import("./create-api.ts");
  const { server } = options;
  const featureOperations = (await server?.loadOperations?.(server.trust !== undefined)) ?? [];
  return createApi({ ...options, featureOperations });
}
