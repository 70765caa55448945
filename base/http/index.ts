/** The transport of Heddle's HTTP clients. */
export { connectionPool, type HttpRequest, HttpTimeout, readBody, sendRequest } from "./transport.ts";
