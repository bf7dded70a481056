"""Forwards announces to upstream trackers through a bounded job queue, a retry schedule and a worker pool."""
