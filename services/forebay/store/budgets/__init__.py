"""The budgets of a Store for memory and disk: their sizes, their use, and the alarms when one is exceeded."""
