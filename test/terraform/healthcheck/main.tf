# Two endpoint checks, and a calculated check that combines them.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

variable "path" {
  default = "/health"
}

variable "threshold" {
  default = 1
}

resource "aws_route53_health_check" "web" {
  type          = "HTTPS_STR_MATCH"
  fqdn          = "api.shop.example"
  port          = 443
  resource_path = var.path
  search_string = "ok"
  regions       = ["us-east-1", "us-west-1", "us-west-2"]
  tags          = { Path = var.path }

  request_interval = 10
}

resource "aws_route53_health_check" "port" {
  type              = "TCP"
  fqdn              = "db.shop.example"
  port              = 5432
  request_interval  = 30
  failure_threshold = var.threshold
}

resource "aws_route53_health_check" "shop" {
  type                   = "CALCULATED"
  child_healthchecks     = [aws_route53_health_check.web.id, aws_route53_health_check.port.id]
  child_health_threshold = var.threshold
}
