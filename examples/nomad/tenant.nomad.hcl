# A job that any tenant can run: its namespace, its network and its prefix all have the tenant's name.
#
#   nomad namespace apply physics
#   heddle kv put physics/greeting hello
#   nomad job run -var tenant=physics tenant.nomad.hcl
variable "tenant" {}

job "app" {
  namespace = var.tenant

  group "db" {
    update {
      min_healthy_time = "1s"
    }

    network {
      mode = "cni/${var.tenant}"
      port "http" { to = 8080 }
    }

    # Heddle registers it at the allocation's address. Its containers call it db.service.consul.
    service {
      name = "${var.tenant}-db"
      port = "http"

      check {
        type     = "tcp"
        interval = "2s"
        timeout  = "2s"
      }
    }

    task "httpd" {
      driver = "docker"

      config {
        image   = "busybox:1"
        command = "busybox"
        args    = ["httpd", "-f", "-p", "8080", "-h", "${NOMAD_TASK_DIR}"]
      }

      # The role nomad-NAMESPACE-tasks makes this a token of the tenant.
      consul {}

      template {
        destination = "local/index.html"
        change_mode = "noop"
        data        = <<-END
          {{ key "${var.tenant}/greeting" }}
          {{ range service "${var.tenant}-db" }}{{ .Address }}{{ end }}
        END
      }

      resources {
        cpu    = 20
        memory = 32
      }
    }
  }
}
