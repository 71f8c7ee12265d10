/** How a command prints its result. The flag sets `output`, `prepareOutput` the rest. */
export interface OutputOptions {
  readonly output?: "json" | "yaml" | "wide";
  readonly isColoured?: boolean;
  /** Present with `-o yaml`, because the library is loaded only then. */
  readonly toYaml?: (value: unknown) => string;
}

/** `value` as `-o json` or `-o yaml` prints it; undefined for other formats. */
export function documentText(
  value: unknown,
  { output, toYaml }: OutputOptions,
): string | undefined {
  if (output === "json") return `${JSON.stringify(value, null, 4)}\n`;
  return output === "yaml" ? toYaml?.(value) : undefined;
}
