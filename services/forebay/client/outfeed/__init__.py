"""The outfeed client. Import its public names from `forebay.client`."""
