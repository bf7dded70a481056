"""The store client. Import its public names from `forebay.client`."""
