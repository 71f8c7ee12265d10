import type { Service, Stack } from "../proto/generated.ts";
import { nameOf } from "./owner.ts";

/** The service's name, and those that it had before, according to the record of its stack. */
export function namesOf(service: Service, stack: Stack | undefined): readonly string[] {
  const name = nameOf(service);
  return [name, ...(stack?.spec?.services.find((one) => one.name === name)?.formerNames ?? [])];
}
