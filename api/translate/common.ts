import { make } from "../../proto/codec.ts";
import type { Annotations, Driver, Meta } from "../../proto/generated.ts";
import type { JsonObject } from "../json-object.ts";
import type * as Docker from "./docker.ts";

export type { Docker };

/** A JSON object of a reply. JSON.stringify omits `undefined` fields. */
export type Json = { readonly [key: string]: unknown };

/**
 * The value, or undefined (omitted) for an empty string, zero, false or an empty collection.
 * The compiler does not check an object literal that is built in the argument for misnamed fields: give it a type.
 */
export function some<T>(value: T): T | undefined {
  if (value === "" || value === 0 || value === false || value === null) return undefined;
  if (Array.isArray(value)) return value.length === 0 ? undefined : value;
  if (ArrayBuffer.isView(value)) return value.byteLength === 0 ? undefined : value;
  if (typeof value === "object") {
    for (const _ in value) return value;
    return undefined;
  }
  return value;
}

/** `json` as a client receives it, without the `undefined` fields. */
export function plainJson(json: object): Json {
  return JSON.parse(JSON.stringify(json)) as Json;
}

const DAY_MS = 86_400_000;
/** The latest date that was printed. `toISOString` would take a third of the time of a list of secrets. */
let date = { day: 0, text: "1970-01-01T" };

const twoDigits = (value: number): string => (value < 10 ? `0${value}` : `${value}`);

/** Milliseconds as RFC 3339 without trailing zeros, as Go prints times; 0 is Go's zero time. */
export function timeText(ms: number): string {
  if (ms === 0) return "0001-01-01T00:00:00Z";
  const day = Math.floor(Math.trunc(ms) / DAY_MS);
  if (day !== date.day) date = { day, text: new Date(ms).toISOString().replace(/T.*/, "T") };
  const ofDay = Math.trunc(ms) - day * DAY_MS;
  const part = (unit: number): string => twoDigits(Math.floor(ofDay / unit) % 60);
  let fraction = 1_000 + (ofDay % 1_000);
  while (fraction % 10 === 0) fraction /= 10;
  const rest = fraction === 1 ? "" : `.${String(fraction).slice(1)}`;
  return `${date.text}${part(3_600_000)}:${part(60_000)}:${part(1_000)}${rest}Z`;
}

/** Standard base64; undefined (omitted) when empty. */
export function base64(bytes: Uint8Array): string | undefined {
  return bytes.byteLength === 0 ? undefined : Buffer.from(bytes).toString("base64");
}

/** `Version`, `CreatedAt` and `UpdatedAt` of an object. */
export function metaJson(meta: Meta | null): Omit<Docker.Stored, "ID"> {
  return {
    Version: { Index: meta?.version?.index ?? 0 },
    CreatedAt: timeText(meta?.createdAtMs ?? 0),
    UpdatedAt: timeText(meta?.updatedAtMs ?? 0),
  };
}

/** `Name` (omitted when empty) and `Labels` (never omitted) of a spec. */
export function annotationsJson(
  annotations: Annotations | null,
): Pick<Docker.NodeSpec, "Name" | "Labels"> {
  return { Name: some(annotations?.name ?? ""), Labels: annotations?.labels ?? {} };
}

export function readAnnotations(json: JsonObject): Annotations {
  return make("Annotations", { name: json.text("Name"), labels: json.map("Labels") });
}

export function driverJson(driver: Driver | null): Docker.Driver | undefined {
  return driver ? { Name: some(driver.name), Options: some(driver.options) } : undefined;
}

export function readDriver(json: JsonObject | undefined): Driver | null {
  return json ? make("Driver", { name: json.text("Name"), options: json.map("Options") }) : null;
}

/** Null for an absent field, otherwise the value wrapped as `OptionalInt64` or `OptionalBool`. */
export function optional<T>(value: T | undefined): { readonly value: T } | null {
  return value === undefined ? null : { value };
}
