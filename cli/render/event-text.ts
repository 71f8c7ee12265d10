import type { SwarmEvent } from "../../contract/api/types.ts";
import { printable } from "./printable.ts";

/** The exact `timeNano` in an event's JSON, which exceeds the precision of a number. */
function nanosecondsIn(json: string, { time }: SwarmEvent): string {
  return /"timeNano":(\d+)/.exec(json)?.[1] ?? `${time}000000000`;
}

/**
 * An event as templates see it: with the field names of docker's templates (`.Scope`, `.TimeNano`) besides those
 * of the JSON.
 */
export function eventFields(event: SwarmEvent, json: string): object {
  const { scope, time, id, status, from } = event;
  const aliases = {
    Scope: scope ?? "",
    Time: time,
    TimeNano: nanosecondsIn(json, event),
    ID: id ?? "",
    Status: status ?? "",
    From: from ?? "",
  };
  // Inherited fields can be read, but are not part of `{{json .}}`.
  return Object.assign(Object.create(aliases) as object, event);
}

/** An event on one line, as docker prints it: time, type, action, id and sorted attributes. */
export function eventText(event: SwarmEvent, json: string): string {
  const { Type, Action, Actor } = event;
  const attributes = Object.entries(Actor.Attributes ?? {})
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => `${name}=${value}`)
    .join(", ");
  const about = attributes === "" ? "" : ` (${attributes})`;
  return `${localTime(nanosecondsIn(json, event))} ${printable(`${Type} ${Action} ${Actor.ID}${about}`)}`;
}

/** A time in RFC 3339 with nanoseconds, in the time zone of this process. */
function localTime(nanoseconds: string): string {
  const ms = Number(nanoseconds.slice(0, -6));
  const eastMinutes = -new Date(ms).getTimezoneOffset();
  const shifted = new Date(ms + eastMinutes * 60_000).toISOString();
  return `${shifted.slice(0, -5)}.${nanoseconds.slice(-9)}${zone(eastMinutes)}`;
}

function zone(eastMinutes: number): string {
  if (eastMinutes === 0) return "Z";
  const minutes = Math.abs(eastMinutes);
  const digits = [Math.floor(minutes / 60), minutes % 60].map((n) => String(n).padStart(2, "0"));
  return `${eastMinutes < 0 ? "-" : "+"}${digits.join(":")}`;
}
