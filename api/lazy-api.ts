/** Loads the routes and their schemas at the first request, so that an idle process does not carry them. */
import { messageOf } from "../base/errors/index.ts";
import type { ApiOptions } from "./api-options.ts";
import { type ApiHandler, plainText } from "./http/request.ts";

/** Behaves as `createApi`. */
export function lazyApi(options: ApiOptions): ApiHandler {
  let api: ApiHandler | undefined;
  const loadAndHandle: ApiHandler = async (request) => {
    try {
      const { createApi } = await import("./create-api.ts");
      api ??= createApi(options);
    } catch (error) {
      options.onError?.(error, request);
      return plainText(500, messageOf(error));
    }
    return api(request);
  };
  return (request) => (api ?? loadAndHandle)(request);
}
