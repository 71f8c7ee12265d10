/** The types of Docker's JSON. Translators use them as `Docker.Task`, because the messages have the same names. */
export type * from "../../lib/docker-api/service-types.ts";
export type * from "../../lib/docker-api/types.ts";
export type * from "../../lib/docker-api/volume-types.ts";
