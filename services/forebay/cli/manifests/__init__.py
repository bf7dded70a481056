"""Commands that work on manifests: `init`, `validate`, `apply` and `import`."""
