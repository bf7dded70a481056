"""Links between routers, within a domain and across domains, over gRPC or UDP."""
