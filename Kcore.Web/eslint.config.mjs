import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import imports, { createNodeResolver } from "eslint-plugin-import-x";
import hooks from "eslint-plugin-react-hooks";
import typescript from "typescript-eslint";

const extensions = [".ts", ".tsx"];

export default defineConfig(
  { ignores: ["bin", "obj"] },
  js.configs.recommended,
  typescript.configs.recommendedTypeChecked,
  hooks.configs.flat.recommended,
  {
    languageOptions: { parserOptions: { project: true } },
    linterOptions: { reportUnusedDisableDirectives: "error" },
    plugins: { "import-x": imports },
    settings: { "import-x/extensions": extensions, "import-x/resolver-next": [createNodeResolver({ extensions })] },
    rules: {
      "eqeqeq": "error",
      "import-x/no-cycle": ["error", { ignoreExternal: true }],
      "max-len": ["error", 159],
      "max-lines": ["error", 300],
      "no-eval": "error",
      "no-undef": "off",
      "react-hooks/exhaustive-deps": "error",
      "@typescript-eslint/no-non-null-assertion": "error",

      // These rules prepare code for the compiler of React, which Preact does not have.
      "react-hooks/immutability": "off",
      "react-hooks/purity": "off",
      "react-hooks/refs": "off",

      // User text must stay text.
      "no-restricted-syntax": ["error", "[name=/^(innerHTML|outerHTML|insertAdjacentHTML|dangerouslySetInnerHTML)$/]"],
    },
  },
);
