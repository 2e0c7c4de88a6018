/** Method and path of each operation. `build.mjs` takes them from the OpenAPI description. */
declare const ROUTES: Record<string, [method: string, path: string] | undefined>;

declare module "*.css";

// The types of noVNC still have the path of its former releases.
declare module "@novnc/novnc" {
  export { default } from "@novnc/novnc/lib/rfb";
}
