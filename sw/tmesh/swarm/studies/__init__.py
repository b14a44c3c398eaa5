"""Campaign files: many variants of a scenario, measured by `tmesh.campaigns`."""
