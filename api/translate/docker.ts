/** The types of Docker's JSON. Translators use them as `Docker.Task`, because the messages have the same names. */
export type * from "../../contract/api/service-types.ts";
export type * from "../../contract/api/types.ts";
export type * from "../../contract/api/volume-types.ts";
